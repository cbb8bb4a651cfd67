/**
 * A lightweight entry point of this package, for worker threads and child processes that analyse SQL but do not open a
 * `ReplicatedDatabase`. It loads much faster than the whole package, which matters because every agent starts several
 * threads.
 */
export { keyEquals } from "./rows/key-sql.js";
export { decodeKey } from "./rows/row-codec.js";
export { parseSchema } from "./tables/schema.js";
export { DeclaredSchema } from "./declared/declared-schema.js";
export { addJsonContains } from "./sql/json-contains.js";
export { isRowidName } from "./sql/rowid-names.js";
export { hintOnDifference, sqlError } from "./sqlite/sqlite-error.js";
export { isWholeReal } from "./sql/json-parameters.js";
export { bindable, mapParameters, numberParameters, type Parameters } from "./sql/parameters.js";
export { assertReadStatement } from "./sql/read-statement.js";
export { conjunctsOf, tokensInParentheses, splitAtCommas, splitAt, withoutParentheses } from "./sql/clauses.js";
export { COPIES_MAX, maxValueCopies } from "./sql/cost.js";
export { assertNoSecretTables } from "./sql/secrets.js";
export { assertShortSql } from "./sqlite/text-limit.js";
export { eachToken, foldName, isWord, nameOf, quoteName, type Token, tokenize } from "./sql/tokens.js";
