package highwater.junit;

import java.util.Optional;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;
import org.opentest4j.TestAbortedException;

/** Implements {@link Highwater}. */
final class HighwaterExtension
        implements BeforeEachCallback, ParameterResolver, AfterTestExecutionCallback, AfterEachCallback {
    private static ExtensionContext.Store store(ExtensionContext context) {
        return context.getStore(ExtensionContext.Namespace.create(HighwaterExtension.class));
    }

    private static Cluster cluster(ExtensionContext context) {
        return store(context).get(Cluster.class, Cluster.class);
    }

    private static Optional<Highwater> annotation(ExtensionContext context) {
        return AnnotationSupport.findAnnotation(context.getElement(), Highwater.class)
            .or(() -> context.getParent().flatMap(HighwaterExtension::annotation));
    }

    @Override
    public void beforeEach(ExtensionContext context) throws Exception {
        store(context).put(Cluster.class, new Cluster(annotation(context).orElseThrow()));
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == Cluster.class;
    }

    @Override
    public Cluster resolveParameter(ParameterContext parameter, ExtensionContext context) {
        if (cluster(context) == null) {
            throw new ParameterResolutionException("a Cluster exists only in a test, BeforeEach or AfterEach method");
        }
        return cluster(context);
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        if (context.getExecutionException().isEmpty()) {
            cluster(context).checkFaults();
        }
    }

    @Override
    public void afterEach(ExtensionContext context) throws Exception {
        Cluster cluster = cluster(context);
        if (cluster == null) {
            return; // It did not start.
        }
        try {
            if (context.getExecutionException().filter(e -> !(e instanceof TestAbortedException)).isPresent()) {
                String name = context.getRequiredTestClass().getSimpleName() + "." + context.getDisplayName();
                System.out.println(cluster.explain(name));
            }
        } finally {
            cluster.stop();
        }
    }
}
