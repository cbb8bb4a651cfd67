/** Shows characters as escapes that a terminal would obey: control characters, line separators, and marks that reverse text. */

const OBEYED = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const NAMED: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** For a value within one line. */
export function printable(text: string): string {
  return text.replace(OBEYED, escaped);
}

/** For text whose line ends and tabs are layout. */
export function printableLines(text: string): string {
  return text.replaceAll("\r\n", "\n").replace(OBEYED, (it) => (it === "\n" || it === "\t" ? it : escaped(it)));
}

/** For the result of JSON.stringify, which escapes only the first 32 characters. The document keeps its meaning. */
export function printableJson(json: string): string {
  return json.replace(OBEYED, (it) => (it === "\n" ? it : `\\u${hex(it, 4)}`));
}

/** A value from a user in a message: quoted, and cut if it is long. */
export function quoted(text: string): string {
  return printableJson(JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text));
}

const MESSAGE_CHARS_MAX = 8192;

/** An error's text for a client. It may quote any amount of what the client sent, so the middle of a long one is left out. */
export function shortened(message: string): string {
  const kept = MESSAGE_CHARS_MAX / 2;
  return message.length <= MESSAGE_CHARS_MAX ? message : `${message.slice(0, kept)}…${message.slice(-kept)}`;
}

function escaped(character: string): string {
  return NAMED[character] ?? (character < "\u0100" ? `\\x${hex(character, 2)}` : `\\u${hex(character, 4)}`);
}

function hex(character: string, digits: number): string {
  return character.charCodeAt(0).toString(16).padStart(digits, "0");
}
