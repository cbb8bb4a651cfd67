/** Compares the output that a page of the manual shows with what the command really printed. */

/** Numbers, times and ids differ between runs, and column widths differ with them. */
function withoutVaryingParts(text: string): string {
  return text
    .replaceAll(/\b[\da-f]{8,}\b(-[\da-f]{4,})*/g, "0")
    .replaceAll(/\d+([.,]\d+)*/g, "0")
    .replaceAll(/\s+/g, " ")
    .trim();
}

/** Returns the first shown line that `printed` lacks. A page may leave whole lines out, and shorten a line with `…`. */
export function firstMissingLine(shown: string, printed: string): string | undefined {
  let rest = withoutVaryingParts(printed);
  for (const line of shown.split("\n")) {
    for (const part of line.split("…").map(withoutVaryingParts)) {
      const at = rest.indexOf(part);
      if (at === -1) return line;
      rest = rest.slice(at + part.length);
    }
  }
  return undefined;
}
