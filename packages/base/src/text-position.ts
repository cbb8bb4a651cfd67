/**
 * Converts a character offset in a text to a line and a column, as an editor shows them. Error messages use this to
 * point at a mistake in a file or a statement.
 */

/** Lines and columns are counted from 1. */
export type TextPosition = Readonly<Record<"line" | "column", number>>;

export function textPositionOf(text: string, offset: number): TextPosition {
  const lines = text.slice(0, offset).split(/\r\n|\r|\n/);
  return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 };
}
