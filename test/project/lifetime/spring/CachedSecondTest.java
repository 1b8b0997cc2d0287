package birds;

class CachedSecondTest extends CachedTest {}
