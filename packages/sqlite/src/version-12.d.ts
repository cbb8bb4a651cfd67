/**
 * Declares the types of `better-sqlite3-12`, the alias under which version 12 of better-sqlite3 is installed for older
 * releases of Node.js. It has the same interface as version 13, so it reuses that version's types.
 */
declare module "better-sqlite3-12" {
  export { default } from "better-sqlite3";
}
