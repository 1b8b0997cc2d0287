package shim;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import javassist.util.proxy.ProxyFactory;
import javassist.util.proxy.ProxyObject;
import org.objenesis.ObjenesisStd;
import scala.Option;

/** Objects that take the place of a broker's internals. A method that the shim does not know fails the test. */
final class StandIn {
    /** The result of a method that the stand-in does not have. */
    static final Object UNKNOWN = new Object();

    private static final Map<Class<?>, Class<?>> SUBCLASSES = new ConcurrentHashMap<>();
    private static final ObjenesisStd INSTANCES = new ObjenesisStd();

    /** An Error, so that the tests' retry loops do not swallow it. */
    static final class NeedsInternals extends Error {
        private static final long serialVersionUID = 1L;

        NeedsInternals(String what) {
            super(what);
        }
    }

    record Call(Method method, Object[] arguments) {
        String name() {
            return method.getName();
        }

        <T> T argument(int index, Class<T> type) {
            return type.cast(arguments[index]);
        }

        /** Wraps a value, or null, in the Java or Scala type that the method returns. */
        Object optional(Object value) {
            return method.getReturnType() == Optional.class ? Optional.ofNullable(value) : Option.apply(value);
        }

        Object forwardTo(Object target) throws ReflectiveOperationException {
            method.setAccessible(true);
            return method.invoke(target, arguments);
        }
    }

    interface Behaviour {
        Object respond(Call call) throws Exception;
    }

    private StandIn() {
    }

    static <T> T of(Class<T> type, Behaviour behaviour) {
        if (Modifier.isFinal(type.getModifiers())) {
            throw new NeedsInternals(type.getSimpleName());
        }
        InvocationHandler handler = (self, method, arguments) -> switch (method.getName()) {
            case "toString" -> "stand-in for " + type.getSimpleName();
            case "hashCode" -> System.identityHashCode(self);
            case "equals" -> self == arguments[0];
            default -> respond(type, behaviour, new Call(method, arguments));
        };
        if (type.isInterface()) {
            return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
        }
        Object instance = INSTANCES.newInstance(SUBCLASSES.computeIfAbsent(type, StandIn::subclass));
        ((ProxyObject) instance).setHandler((self, method, original, arguments) -> handler.invoke(self, method, arguments));
        return type.cast(instance);
    }

    /** A stand-in with a single method. */
    static <T> T of(Class<T> type, String methodName, Behaviour behaviour) {
        return of(type, call -> call.name().equals(methodName) ? behaviour.respond(call) : UNKNOWN);
    }

    private static Object respond(Class<?> type, Behaviour behaviour, Call call) throws Throwable {
        Object result;
        try {
            result = behaviour.respond(call);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
        if (result == UNKNOWN) {
            throw new NeedsInternals(type.getSimpleName() + "." + call.name());
        }
        return result;
    }

    private static Class<?> subclass(Class<?> type) {
        ProxyFactory factory = new ProxyFactory();
        factory.setSuperclass(type);
        factory.setFilter(method -> !method.getName().equals("finalize"));
        return factory.createClass();
    }
}
