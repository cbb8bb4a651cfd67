"""Reads with psycopg 3 inside a savepoint, with values in text (t) or binary (b) form."""
import sys
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import psycopg

port, form = sys.argv[1:]
with psycopg.connect(host="127.0.0.1", port=port, user="u", sslmode="disable") as connection:
    cursor = connection.cursor(binary=form == "b")

    def row(sql, value):
        return cursor.execute(sql.replace("?", "%" + form), [value]).fetchone()

    def ids(condition, value):
        print(*row("SELECT string_agg(id, ',' ORDER BY id) FROM machines WHERE " + condition, value))

    ids("healthy = ?", True)
    try:
        with connection.transaction():
            cursor.execute("SELECT 1 / 0")
    except psycopg.errors.DivisionByZero:
        pass
    ids("created > ?", datetime(2024, 3, 1, 1, 45, tzinfo=timezone(timedelta(hours=-5))))
    ids("day = ?", date(2024, 3, 1))
    ids("cpus = ANY(?)", [1, 8])
    ids("app = ANY(?)", ["cache", "\u00c9mile"])
    ids("load = ?", 0.256)
    ids("cpus * 1.5 = ?", Decimal("4.5"))
    gap = timedelta(days=1, seconds=1.5)
    assert row("SELECT created - (created + ?) FROM machines WHERE id = 'm1'", gap) == (-gap,)
    cpus, load, created, day, exists = row(
        "SELECT sum(cpus), coalesce(sum(load), 0), max(created), max(day), count(*) > 0 FROM machines WHERE app = ?", "db_1"
    )
    print(cpus, load, round(created.timestamp() * 1000), day, str(exists).lower())
