/** PostgreSQL's catalogs as views of SQLite's, so that they follow every schema change. All tables are in the schema `public`. */
import { COLUMN_TYPES } from "../column-types.js";

const TYPES = COLUMN_TYPES.map(({ oid, name, size }) => `(${oid}, '${name}', ${size})`).join();

/** The engine shows each table as a view of its rows. Ids are cast, because clients compare them with text. */
export const CATALOG = `
  CREATE TEMP VIEW pg_namespace AS
    SELECT CAST(column1 AS INTEGER) AS oid, column2 AS nspname, 10 AS nspowner, NULL AS nspacl
    FROM (VALUES (11, 'pg_catalog'), (2200, 'public'));
  CREATE TEMP VIEW pg_class AS
    SELECT CAST(16384 + rowid AS INTEGER) AS oid, name AS relname, 2200 AS relnamespace, 10 AS relowner,
      iif('_patina_rows_' || name IN (SELECT name FROM main.sqlite_schema), 'r', 'v') AS relkind,
      0 AS relam, 0 AS relchecks, 0 AS relhasindex, 0 AS relhasrules, 0 AS relhastriggers, 0 AS relrowsecurity,
      0 AS relforcerowsecurity, 0 AS relispartition, 0 AS reltablespace, 0 AS reloftype, 0 AS reltoastrelid,
      'p' AS relpersistence, 'd' AS relreplident, NULL AS reloptions, NULL AS relacl
    FROM main.sqlite_schema WHERE type = 'view' AND name NOT GLOB '_patina_*';
  CREATE TEMP VIEW patina_columns AS
    SELECT c.oid, relname, shown.name, shown.cid + 1 AS place, patina_type(shown.type) AS type,
      coalesce(stored."notnull" OR stored.pk, 0) AS required, stored.dflt_value AS fallback
    FROM pg_class c JOIN pragma_table_xinfo(relname, 'main') shown
    LEFT JOIN pragma_table_xinfo('_patina_rows_' || relname, 'main') stored ON stored.name = shown.name;
  CREATE TEMP VIEW pg_attribute AS
    SELECT oid AS attrelid, name AS attname, place AS attnum, type AS atttypid, -1 AS atttypmod, required AS attnotnull,
      fallback IS NOT NULL AS atthasdef, 0 AS attisdropped, 0 AS attcollation, '' AS attidentity, '' AS attgenerated
    FROM patina_columns;
  CREATE TEMP VIEW pg_attrdef AS
    SELECT oid AS adrelid, place AS adnum, fallback AS adbin FROM patina_columns WHERE fallback IS NOT NULL;
  CREATE TEMP VIEW pg_type AS
    SELECT CAST(column1 AS INTEGER) AS oid, column2 AS typname, column3 AS typlen, 11 AS typnamespace, 'b' AS typtype,
      0 AS typcollation, 0 AS typelem, 0 AS typarray, 0 AS typbasetype, 0 AS typrelid
    FROM (VALUES ${TYPES});
  CREATE TEMP VIEW pg_database AS
    SELECT 1 AS oid, current_database() AS datname, 10 AS datdba, 6 AS encoding, 'C' AS datcollate, 'C' AS datctype,
      NULL AS datacl, 0 AS datistemplate, 1 AS datallowconn;
  CREATE TEMP VIEW pg_tables AS
    SELECT 'public' AS schemaname, relname AS tablename, current_user() AS tableowner FROM pg_class WHERE relkind = 'r';
  CREATE TEMP VIEW pg_views AS
    SELECT 'public' AS schemaname, relname AS viewname, current_user() AS viewowner FROM pg_class WHERE relkind = 'v';
  CREATE TEMP VIEW pg_am (oid, amname) AS SELECT 0, '' WHERE 0;
  CREATE TEMP VIEW pg_collation (oid, collname) AS SELECT 0, '' WHERE 0;
  CREATE TEMP VIEW pg_extension (oid, extname, extversion) AS SELECT 0, '', '' WHERE 0;
  CREATE TEMP VIEW information_schema_schemata AS
    SELECT current_database() AS catalog_name, nspname AS schema_name FROM pg_namespace;
  CREATE TEMP VIEW information_schema_tables AS
    SELECT current_database() AS table_catalog, 'public' AS table_schema, relname AS table_name,
      iif(relkind = 'r', 'BASE TABLE', 'VIEW') AS table_type
    FROM pg_class;
  CREATE TEMP VIEW information_schema_columns AS
    SELECT current_database() AS table_catalog, 'public' AS table_schema, relname AS table_name, name AS column_name,
      place AS ordinal_position, fallback AS column_default, iif(required, 'NO', 'YES') AS is_nullable,
      format_type(type, -1) AS data_type, (SELECT typname FROM pg_type WHERE pg_type.oid = type) AS udt_name
    FROM patina_columns;
`;

/** A view cannot declare the types of its columns. */
export const BOOLEAN_COLUMN =
  /^(rel(has\w+|ispartition|\w*rowsecurity)|att(notnull|hasdef|isdropped)|dat(istemplate|allowconn))$/;

/** Catalogs of things that no table here has. psql lists them for `\d`, in syntax that SQLite cannot read. */
export const EMPTY_CATALOGS = ["PG_POLICY", "PG_STATISTIC_EXT", "PG_PUBLICATION", "PG_INHERITS"];
