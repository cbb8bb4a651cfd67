/** A place in a text, as editors count it. */

/** Both start at 1. */
export type TextPosition = Readonly<Record<"line" | "column", number>>;

export function placeOf(text: string, offset: number): TextPosition {
  const lines = text.slice(0, offset).split(/\r\n|\r|\n/);
  return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 };
}
