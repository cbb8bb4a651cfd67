/**
 * Lets `patina query` and `patina exec` accept SQL that begins with a `--` comment. The argument parser would mistake
 * such SQL for an option. A leading space prevents that, and does not change the SQL's meaning.
 */

/** Prefixes a space to each argument that starts with `--` and has a line break, except for the values of `--param`. */
export function withCommentsAsSql(argv: readonly string[]): string[] {
  const isSqlCommand = ["query", "exec"].includes(argv[2] ?? "");
  return argv.map((word, at) => {
    const isValue = ["-p", "--param"].includes(argv[at - 1] ?? "") || word.startsWith("--param=");
    return isSqlCommand && !isValue && /^--.*\r?\n/.test(word) ? ` ${word}` : word;
  });
}
