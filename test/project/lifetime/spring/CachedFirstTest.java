package birds;

class CachedFirstTest extends CachedTest {}
