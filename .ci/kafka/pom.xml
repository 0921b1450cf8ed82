<project xmlns="http://maven.apache.org/POM/4.0.0">
	<modelVersion>4.0.0</modelVersion>
	<groupId>highwater.ci</groupId>
	<artifactId>kafka-peer</artifactId>
	<version>1</version>
	<!-- Apache Kafka's DumpLogSegments serves as an independent parser of our segments. -->
	<dependencies>
		<dependency>
			<groupId>org.apache.kafka</groupId>
			<artifactId>kafka_2.13</artifactId>
			<version>4.1.1</version>
		</dependency>
	</dependencies>
</project>
