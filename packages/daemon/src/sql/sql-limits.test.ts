/** The memory that users' SQL gets on machines of several sizes. */
import { expect, test } from "vitest";
import { sqlLimits } from "./sql-limits.ts";

test.each([
  [512, undefined, [128, 128, 128, 32]],
  [16_384, undefined, [256, 256, 1024, 512]],
  [16_384, 128, [128, 128, 128, 32]],
])("with %i MiB and memory_mib = %s", (machineMib, memoryMib, expected) => {
  const query = { deadline_ms: 1000, readers: 2, write_deadline_ms: 1000, memory_mib: memoryMib };
  const { readers, writer, live } = sqlLimits(query, machineMib * 2 ** 20);
  const bytes = [readers.memoryBytesMax, writer.memoryBytesMax, live.runBytesMax, live.bytesTotalMax];
  expect(bytes.map((it) => it / 2 ** 20)).toEqual(expected);
});
