<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>highwater</groupId><artifactId>avro-verdicts</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>1.12.2</version></dependency>
  </dependencies>
</project>
