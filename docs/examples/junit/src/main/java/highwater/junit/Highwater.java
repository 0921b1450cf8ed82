package highwater.junit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Gives each test its own simulated {@link Cluster}, as a parameter of the test or of its BeforeEach and AfterEach
 * methods. The test fails unless a fault fires. An annotation on a method replaces the one on its class.
 */
@Target({ElementType.TYPE, ElementType.METHOD})
@Retention(RetentionPolicy.RUNTIME)
@Inherited
@ExtendWith(HighwaterExtension.class)
public @interface Highwater {
    /** The topics to create, each as NAME or NAME:PARTITIONS. */
    String[] topics() default {};

    /** The number of brokers. */
    int nodes() default 3;

    /** The seed of the cluster, which decides the placement of replicas. */
    long seed() default 1;

    /** Broker configs, each as KEY=VALUE. */
    String[] configs() default {};
}
