/**
 * Colours the CLI's output in a way that untrusted text cannot imitate. Rows, names and files may contain terminal
 * escape codes, so `output.ts` escapes every control character before printing, which would also destroy ordinary
 * colour codes. A colour is therefore written as a placeholder that contains a random id of this process. Placeholders
 * become terminal codes only after the escaping.
 */
import { newDbId } from "@patina/system";

const PLACEHOLDER_PREFIX = `<${newDbId()}:`;
const PLACEHOLDERS = new RegExp(`${PLACEHOLDER_PREFIX}(\\d+)>`, "g");

const { NO_COLOR, FORCE_COLOR, TERM } = process.env;
/** Node's own rule gives no colours to terminals whose names it does not know, such as Alacritty over SSH. */
const HAS_COLOURS = !NO_COLOR && (FORCE_COLOR ? FORCE_COLOR !== "0" : process.stdout.isTTY && TERM !== "dumb");

function colour(on: number, off: number): (text: string) => string {
  return (text) => (HAS_COLOURS ? `${PLACEHOLDER_PREFIX}${on}>${text}${PLACEHOLDER_PREFIX}${off}>` : text);
}

/** These functions wrap text in colour placeholders, so their results must be printed through `output.ts`. */
export const pc = {
  bold: colour(1, 22),
  dim: colour(2, 22),
  red: colour(31, 39),
  green: colour(32, 39),
  yellow: colour(33, 39),
};

export function withColours(text: string): string {
  return text.replace(PLACEHOLDERS, "\u001b[$1m");
}

export function withoutColours(text: string): string {
  return text.replace(PLACEHOLDERS, "");
}
