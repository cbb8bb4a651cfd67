/**
 * The fixed server settings that the PostgreSQL listener reports at login, and through SHOW and `current_setting`. The
 * version matters, because clients such as psql choose their catalog queries by it.
 */

/** Sent to every client after its login. */
export const ANNOUNCED: Readonly<Record<string, string>> = {
  server_version: "14.0",
  server_encoding: "UTF8",
  client_encoding: "UTF8",
  DateStyle: "ISO, MDY",
  IntervalStyle: "postgres",
  TimeZone: "UTC",
  integer_datetimes: "on",
  standard_conforming_strings: "on",
  default_transaction_read_only: "on",
};

export const SETTINGS: ReadonlyMap<string, string> = new Map([
  ...Object.entries(ANNOUNCED).map(([name, value]) => [name.toLowerCase(), value] as const),
  ["server_version_num", "140000"],
  ["search_path", "public"],
  ["transaction_read_only", "on"],
  ["transaction_isolation", "read committed"],
]);
