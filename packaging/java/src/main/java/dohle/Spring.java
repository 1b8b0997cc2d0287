package dohle;

import java.lang.annotation.Annotation;
import java.util.Arrays;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.platform.commons.support.AnnotationSupport;

/** Recognizes Spring's tests, without depending on Spring. */
final class Spring {
    private static final String EXTENSION = "org.springframework.test.context.junit.jupiter.SpringExtension";
    private static final String DIRTIES_CONTEXT = "org.springframework.test.annotation.DirtiesContext";

    private Spring() {}

    /** Whether the class's application context stays in Spring's cache, with its clients, until the JVM exits. */
    static boolean cachesContext(Class<?> testClass) {
        boolean usesSpring = AnnotationSupport.findRepeatableAnnotations(testClass, ExtendWith.class).stream()
                .flatMap(annotation -> Arrays.stream(annotation.value()))
                .anyMatch(extension -> extension.getName().equals(EXTENSION));
        if (!usesSpring) return false;
        try {
            Class<? extends Annotation> dirties = Class.forName(DIRTIES_CONTEXT, false, testClass.getClassLoader()).asSubclass(Annotation.class);
            return !AnnotationSupport.isAnnotated(testClass, dirties);
        } catch (ClassNotFoundException e) {
            return true;
        }
    }
}
