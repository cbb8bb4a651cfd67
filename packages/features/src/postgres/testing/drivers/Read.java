// Reads with JDBC, which changes to binary values after a statement's fifth run, and keeps the types of its first.
import java.math.BigDecimal;
import java.sql.*;
import java.time.*;

public class Read {
  static Connection connection;

  static void ids(String filter, Object value) throws SQLException {
    var statement = connection.prepareStatement("SELECT string_agg(id, ',' ORDER BY id) FROM machines WHERE " + filter);
    statement.setObject(1, value);
    var rows = statement.executeQuery();
    rows.next();
    System.out.println(rows.getString(1));
  }

  public static void main(String[] args) throws SQLException {
    connection = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + args[0] + "/d?user=u&sslmode=disable");
    ids("healthy = ?", true);
    ids("created > ?", Timestamp.from(Instant.parse("2024-03-01T06:45:00Z")));
    ids("day = ?", Date.valueOf("2024-03-01"));
    ids("cpus = ANY(?)", new int[] {1, 8});
    ids("app = ANY(?)", new String[] {"cache", "\u00c9mile"});
    ids("load = ?", 0.256);
    ids("cpus * 1.5 = ?", new BigDecimal("4.5"));
    var statement = connection.prepareStatement(
        "SELECT sum(cpus), coalesce(sum(load), 0), max(created), max(day), count(*) > 0 FROM machines WHERE app = ?");
    statement.setString(1, "none");
    for (int run = 0; run < 7; run++) statement.executeQuery().close();
    statement.setString(1, "db_1");
    var rows = statement.executeQuery();
    rows.next();
    System.out.println(rows.getLong(1) + " " + rows.getDouble(2) + " " + rows.getTimestamp(3).getTime() + " "
        + rows.getObject(4, LocalDate.class) + " " + rows.getBoolean(5));
  }
}
