/**
 * Parses an agent's `CLUSTER.env` exactly as systemd parses an `EnvironmentFile=`, so that `patina join` runs its
 * checks with the variables that the agent will really get. Such a file looks like a shell script, but supports neither
 * `export` nor a comment after a value. systemd does not complain about these mistakes, so this parser reports each
 * suspicious line.
 */
import { isUtf8 } from "node:buffer";
import { type Finding, note } from "../finding.ts";
import {
  entriesIn,
  decodeValue,
  withoutComment,
  type EnvironmentEntry,
  CONTINUED_COMMENT,
  splitValue,
} from "./environment-syntax.ts";

export type Variables = Readonly<Record<string, string>>;

export interface EnvironmentFile {
  /** The variables that systemd will pass to the unit. */
  readonly variables: Variables;
  /** The variables that the file's author evidently intended, with `export` and trailing comments removed. */
  readonly meant: Variables;
  /** Notes about suspicious lines. They never quote a value, which may be a secret. */
  readonly findings: readonly Finding[];
}

const NAME = /^[A-Za-z_]\w*$/;
/** The variables that decide whether the store can be reached. */
const FOR_THE_STORE = /^(AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|PROFILE)|HTTPS_PROXY|https_proxy|NODE_EXTRA_CA_CERTS)$/;

export function readEnvironmentFile(bytes: Uint8Array, file: string): EnvironmentFile {
  const isUtf16 = bytes[0] === 0xff && bytes[1] === 0xfe;
  const content = Buffer.from(bytes).toString(isUtf16 ? "utf16le" : "utf8");
  const variables = new Map<string, string>();
  const meant = new Map<string, string>();
  const findings: Finding[] = [];
  const warn = (line: number, text: string, hint: string): void =>
    void findings.push({ ...note("environment", `${file}:${line}: ${text}`), hint });
  let unreadableLine = isUtf16 || bytes.includes(0) ? 1 : undefined;
  for (const entry of entriesIn(content)) {
    const { line, name, text } = entry;
    const warning = warningAbout(entry);
    if (warning !== undefined) warn(line, ...warning);
    if (text === undefined) continue;
    // Decoding has replaced invalid bytes with U+FFFD. They matter only in an assignment, and not in a comment.
    if (!isUtf8(bytes) && `${name}${text}`.includes("\uFFFD")) unreadableLine ??= line;
    if (NAME.test(name)) variables.set(name, decodeValue(text));
    // Strip a byte order mark (U+FEFF) and `export`.
    const intendedName = name.replace(/^\uFEFF?(export\s+)?/, "");
    if (NAME.test(intendedName)) meant.set(intendedName, decodeValue(withoutComment(text)));
  }
  if (unreadableLine !== undefined) {
    variables.clear();
    findings.length = 0;
    warn(unreadableLine, "the text is not UTF-8, so systemd ignores the whole file", "Save it as UTF-8.");
  }
  return { variables: Object.fromEntries(variables), meant: Object.fromEntries(meant), findings };
}

/**
 * Reports store variables that are set in the operator's shell but not in the file. The check would pass, yet the agent
 * would lack them.
 */
export function checkShellOnlyVariables(
  shell: NodeJS.ProcessEnv,
  variables: Variables,
  file: string,
): readonly Finding[] {
  const inFile = Object.keys(variables).map((name) => name.toUpperCase());
  const names = Object.keys(shell).filter((name) => FOR_THE_STORE.test(name) && !inFile.includes(name.toUpperCase()));
  if (names.length === 0) return [];
  const text = `this shell has ${names.join(", ")}, but ${file} does not, so the check uses variables that the agent's unit will not get`;
  return [{ ...note("environment", text), hint: "Add the variables that the checkpoint store needs to that file." }];
}

function warningAbout({ name, text }: EnvironmentEntry): readonly [text: string, hint: string] | undefined {
  const ignored = "so systemd ignores this line";
  if (name === CONTINUED_COMMENT)
    return ["systemd before 254 takes the next line as a part of this comment", "Delete the \\ at its end."];
  // A byte order mark before a comment or on an empty line loses no variable.
  if (/^\uFEFF(#|$)/.test(name)) return undefined;
  if (name.startsWith("\uFEFF")) return [`a byte order mark is in front, ${ignored}`, "Save the file without one."];
  if (text === undefined) return [`there is no "=", ${ignored}`, "Write NAME=value, or begin a comment with #."];
  if (/^export\s/.test(name)) return [`"export" is in front of the name, ${ignored}`, "Delete that word."];
  if (!NAME.test(name)) return [`the name is not valid, ${ignored}`, "Use only letters, digits and _ before the =."];
  if (splitValue(text).isOpen)
    return [`the quote in ${name} is not closed, so it takes all further lines`, "Close it."];
  if (withoutComment(text) !== text)
    return [`systemd takes the comment as a part of ${name}`, "Put it on a line of its own, or the value in quotes."];
  if (/\$[{(A-Za-z_]/.test(splitValue(text).rest))
    return [`systemd does not expand $ in ${name}`, "Write the value itself, or put it in single quotes."];
  return undefined;
}
