package dohle;

/** A fault rule. Closing it removes it. */
public final class Rule implements AutoCloseable {
    private final Dohle dohle;
    private final int id;
    private Integer finalCount;

    Rule(Dohle dohle, int id) {
        this.dohle = dohle;
        this.id = id;
    }

    public int id() {
        return id;
    }

    /** How often the rule has fired. */
    public synchronized int fired() {
        return finalCount != null ? finalCount : dohle.command("rule", id).get("fired").getAsInt();
    }

    public synchronized void remove() {
        if (finalCount == null) finalCount = dohle.command("remove", id).get("fired").getAsInt();
    }

    @Override
    public void close() {
        remove();
    }
}
