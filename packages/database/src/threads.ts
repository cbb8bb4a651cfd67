/**
 * A lightweight entry point of this package, for worker threads and child processes that analyse SQL but do not open a
 * `ReplicatedDatabase`. It loads much faster than the whole package, which matters because every agent starts several
 * threads.
 */
export { keyEquals } from "./rows/key-sql.ts";
export { decodeKey } from "./rows/row-codec.ts";
export { parseSchema } from "./tables/schema.ts";
export { DeclaredSchema } from "./declared/declared-schema.ts";
export { addJsonContains } from "./sql/json-contains.ts";
export { isRowidName } from "./sql/rowid-names.ts";
export { hintOnDifference, sqlError } from "./sqlite/sqlite-error.ts";
export { isWholeReal } from "./sql/json-parameters.ts";
export { bindable, mapParameters, numberParameters, type Parameters } from "./sql/parameters.ts";
export { assertReadStatement } from "./sql/read-statement.ts";
export { conjunctsOf, tokensInParentheses, splitAtCommas, splitAt, withoutParentheses } from "./sql/clauses.ts";
export { COPIES_MAX, maxValueCopies } from "./sql/cost.ts";
export { assertNoSecretTables } from "./sql/secrets.ts";
export { assertShortSql } from "./sqlite/text-limit.ts";
export { eachToken, foldName, isWord, nameOf, quoteName, type Token, tokenize } from "./sql/tokens.ts";
