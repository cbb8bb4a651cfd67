/** Lets `patina query` and `patina exec` take SQL that begins with a comment. */

/** Such SQL would be read as an option, so it gets a space in front. */
export function withCommentsAsSql(argv: readonly string[]): string[] {
  const isSqlCommand = ["query", "exec"].includes(argv[2] ?? "");
  return argv.map((word, at) => {
    const isValue = ["-p", "--param"].includes(argv[at - 1] ?? "") || word.startsWith("--param=");
    return isSqlCommand && !isValue && /^--.*\r?\n/.test(word) ? ` ${word}` : word;
  });
}
