/** Notes in shared memory reach the other side once, in order, and the newest survive an overflow. */
import { expect, test } from "vitest";
import { NoticeBoard } from "./notice-board.ts";

const nodes = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, n) => String(from + n).padStart(32, "0"));

test("each note is taken once, and beyond the limit the oldest are lost", () => {
  const writer = new NoticeBoard();
  const reader = new NoticeBoard(writer.memory);
  for (const node of nodes(0, 3)) writer.noteHeard(node);
  expect([reader.takeHeard(), reader.takeHeard()]).toEqual([nodes(0, 3), []]);
  for (const node of nodes(3, 5000)) writer.noteHeard(node);
  expect(reader.takeHeard()).toEqual(nodes(5003 - 2048, 2048));
});
