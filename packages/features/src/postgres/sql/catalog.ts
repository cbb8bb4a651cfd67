/**
 * Imitates PostgreSQL's system catalogs, such as `pg_class` and `information_schema`, which clients query to list
 * tables and columns. They are defined as temporary views over SQLite's own schema, so they reflect every schema
 * change. All tables appear in the schema `public`.
 */
import { COLUMN_TYPES } from "../column-types.ts";
import { tokensOf } from "../syntax/tokens.ts";

const TYPES = COLUMN_TYPES.map(({ oid, name, size }) => `(${oid}, '${name}', ${size})`).join();

/**
 * Patina exposes each user table as a view over `_patina_rows_NAME`, which is how `pg_class` tells tables from real
 * views. The column types of these catalog views are inferred from their SQL, as for any view.
 */
export const CATALOG = `
  CREATE TEMP VIEW pg_namespace AS
    SELECT CAST(column1 AS INTEGER) AS oid, column2 AS nspname, 10 AS nspowner, CAST(NULL AS ANY) AS nspacl
    FROM (VALUES (11, 'pg_catalog'), (2200, 'public'));
  CREATE TEMP VIEW pg_class AS
    SELECT CAST(16384 + rowid AS INTEGER) AS oid, name AS relname, 2200 AS relnamespace, 10 AS relowner,
      iif('_patina_rows_' || name IN (SELECT name FROM main.sqlite_schema), 'r', 'v') AS relkind,
      0 AS relam, 0 AS relchecks, false AS relhasindex, false AS relhasrules, false AS relhastriggers, false AS relrowsecurity,
      false AS relforcerowsecurity, false AS relispartition, 0 AS reltablespace, 0 AS reloftype, 0 AS reltoastrelid,
      'p' AS relpersistence, 'd' AS relreplident, CAST(NULL AS ANY) AS reloptions, CAST(NULL AS ANY) AS relacl
    FROM main.sqlite_schema WHERE type = 'view' AND name NOT GLOB '_patina_*';
  CREATE TEMP VIEW patina_columns AS
    SELECT c.oid, relname, CAST(shown.name AS TEXT) AS name, CAST(shown.cid + 1 AS INTEGER) AS place, patina_type(relname, shown.cid) AS type,
      coalesce(stored."notnull" OR stored.pk, false) AS required, CAST(stored.dflt_value AS TEXT) AS fallback
    FROM pg_class c JOIN pragma_table_xinfo(relname, 'main') shown
    LEFT JOIN pragma_table_xinfo('_patina_rows_' || relname, 'main') stored ON stored.name = shown.name;
  CREATE TEMP VIEW pg_attribute AS
    SELECT oid AS attrelid, name AS attname, place AS attnum, type AS atttypid, -1 AS atttypmod, required AS attnotnull,
      fallback IS NOT NULL AS atthasdef, false AS attisdropped, 0 AS attcollation, '' AS attidentity, '' AS attgenerated
    FROM patina_columns;
  CREATE TEMP VIEW pg_attrdef AS
    SELECT oid AS adrelid, place AS adnum, fallback AS adbin FROM patina_columns WHERE fallback IS NOT NULL;
  CREATE TEMP VIEW pg_type AS
    SELECT CAST(column1 AS INTEGER) AS oid, column2 AS typname, column3 AS typlen, 11 AS typnamespace, 'b' AS typtype,
      0 AS typcollation, 0 AS typelem, 0 AS typarray, 0 AS typbasetype, 0 AS typrelid
    FROM (VALUES ${TYPES});
  CREATE TEMP VIEW pg_database AS
    SELECT 1 AS oid, 'patina' AS datname, 10 AS datdba, 6 AS encoding, 'C' AS datcollate, 'C' AS datctype,
      CAST(NULL AS ANY) AS datacl, false AS datistemplate, true AS datallowconn;
  CREATE TEMP VIEW pg_tables AS
    SELECT 'public' AS schemaname, relname AS tablename, 'patina' AS tableowner FROM pg_class WHERE relkind = 'r';
  CREATE TEMP VIEW pg_views AS
    SELECT 'public' AS schemaname, relname AS viewname, 'patina' AS viewowner FROM pg_class WHERE relkind = 'v';
  CREATE TEMP VIEW pg_am (oid, amname) AS SELECT 0, '' WHERE 0;
  CREATE TEMP VIEW pg_collation (oid, collname) AS SELECT 0, '' WHERE 0;
  CREATE TEMP VIEW pg_extension (oid, extname, extversion) AS SELECT 0, '', '' WHERE 0;
  CREATE TEMP VIEW information_schema_schemata AS
    SELECT 'patina' AS catalog_name, nspname AS schema_name FROM pg_namespace;
  CREATE TEMP VIEW information_schema_tables AS
    SELECT 'patina' AS table_catalog, 'public' AS table_schema, relname AS table_name,
      iif(relkind = 'r', 'BASE TABLE', 'VIEW') AS table_type
    FROM pg_class;
  CREATE TEMP VIEW information_schema_columns AS
    SELECT 'patina' AS table_catalog, 'public' AS table_schema, relname AS table_name, name AS column_name,
      place AS ordinal_position, fallback AS column_default, iif(required, 'NO', 'YES') AS is_nullable,
      CAST(patina_format_type(type) AS TEXT) AS data_type, (SELECT typname FROM pg_type WHERE pg_type.oid = type) AS udt_name
    FROM patina_columns;
`;

/** Catalogs of PostgreSQL features that Patina's tables never have. */
const EMPTY_CATALOG = /^pg_catalog \. pg_(policy|statistic_ext|publication|inherits)$/;

/**
 * Whether a query is certain to return no rows because it reads an empty catalog. psql sends such queries for `\d`, in
 * syntax that the compiler does not support. Queries with a count or a left join are excluded, as they could still
 * return rows.
 */
export function readsEmptyCatalog(sql: string): boolean {
  if (!/pg_catalog/i.test(sql)) return false;
  const lastThreeTokens = ["", "", ""];
  let depth = 0;
  let isEmpty = false;
  for (const { kind, value } of tokensOf(sql)) {
    if (kind === "word" && (value === "left" || value === "count")) return false;
    if (kind === "symbol") depth += Number(value === "(") - Number(value === ")");
    lastThreeTokens.shift();
    lastThreeTokens.push(value);
    // A catalog inside parentheses does not count, because an empty subquery need not make the whole result empty.
    isEmpty ||= depth === 0 && EMPTY_CATALOG.test(lastThreeTokens.join(" "));
  }
  return isEmpty;
}
