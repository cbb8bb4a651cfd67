/**
 * Colours that text from rows, names and files cannot imitate. Until it is printed, a colour is a mark with a random number of this
 * process. Printing escapes every control character first, and only then turns the marks into the terminal's codes.
 */
import { newDbId } from "@patina/system";
import picocolors from "picocolors";

const MARK = `<${newDbId()}:`;
const MARKS = new RegExp(`${MARK}(\\d+)>`, "g");

function colour(on: number, off: number): (text: string) => string {
  return (text) => (picocolors.isColorSupported ? `${MARK}${on}>${text}${MARK}${off}>` : text);
}

/** Print the results through `output.ts`. */
export const pc = {
  bold: colour(1, 22),
  dim: colour(2, 22),
  red: colour(31, 39),
  green: colour(32, 39),
  yellow: colour(33, 39),
};

export function withColours(text: string): string {
  return text.replace(MARKS, "\u001b[$1m");
}

export function withoutColours(text: string): string {
  return text.replace(MARKS, "");
}
