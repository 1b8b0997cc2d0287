package birds;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dohle.DohleExtension;
import dohle.Options;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class SamePortTest {
    @RegisterExtension
    static final DohleExtension dohle = new DohleExtension(new Options().ports(CachedTest.PORT));

    @Test
    void takesThePortOfAnIdleServer() {
        assertEquals("127.0.0.1:" + CachedTest.PORT, dohle.bootstrap());
    }
}
