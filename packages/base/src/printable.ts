/**
 * Makes untrusted text safe to print in a terminal or a log. Characters that a terminal would interpret are replaced
 * with visible escapes: control characters, line separators, and the Unicode marks that reverse the direction of text.
 * The file also shortens long texts for error messages.
 */

const UNSAFE_CHARACTERS = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const NAMED_ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Escapes all unsafe characters, including line breaks, so that the text stays on one line. */
export function printable(text: string): string {
  return text.replace(UNSAFE_CHARACTERS, escaped);
}

/** Like `printable`, but keeps line breaks and tabs. */
export function printableLines(text: string): string {
  return text
    .replaceAll("\r\n", "\n")
    .replace(UNSAFE_CHARACTERS, (it) => (it === "\n" || it === "\t" ? it : escaped(it)));
}

/**
 * Escapes the unsafe characters in the output of `JSON.stringify`, which itself escapes only those below U+0020. The
 * result is JSON with the same meaning.
 */
export function printableJson(json: string): string {
  return json.replace(UNSAFE_CHARACTERS, (it) => (it === "\n" ? it : `\\u${hex(it, 4)}`));
}

/** Quotes a user's value for use in a message, and truncates it if it is long. */
export function quoted(text: string): string {
  return printableJson(JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text));
}

const MESSAGE_CHARS_MAX = 8192;

/** Cuts the middle out of a very long error message. A message may quote the client's input, which can be any size. */
export function shortened(message: string): string {
  const kept = MESSAGE_CHARS_MAX / 2;
  return message.length <= MESSAGE_CHARS_MAX ? message : `${message.slice(0, kept)}…${message.slice(-kept)}`;
}

function escaped(character: string): string {
  return NAMED_ESCAPES[character] ?? (character < "\u0100" ? `\\x${hex(character, 2)}` : `\\u${hex(character, 4)}`);
}

function hex(character: string, digits: number): string {
  return character.charCodeAt(0).toString(16).padStart(digits, "0");
}
