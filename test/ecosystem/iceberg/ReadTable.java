import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.hadoop.HadoopTables;

/** Prints the id and payload of each row of the table in the given directory. */
void main(String[] arguments) throws IOException {
    var table = new HadoopTables(new Configuration()).load(arguments[0]);
    try (var rows = IcebergGenerics.read(table).build()) {
        for (var row : rows) {
            IO.println(row.getField("id") + " " + row.getField("payload"));
        }
    }
}
