/**
 * Prints the work and the bytes of 400 changes among few and many origins, as JSON. V8 counts the work block by block, which needs a
 * process of its own, without optimization. The databases go into the working directory.
 */
import { Session } from "node:inspector/promises";
import { bytesIn, netOf, openAmong, SIZES } from "./many-origins.ts";

const session = new Session();
session.connect();
await session.post("Profiler.enable");
await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

/** Blocks of Patina's code that have run since the last call. */
async function blocksRun(): Promise<number> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  const own = result.filter(({ url }) => /\/packages\/(replication|base|gossip|store)\/(?!.*\/testing\/)/.test(url));
  const ranges = own.flatMap(({ functions }) => functions.flatMap((it) => it.ranges));
  return ranges.reduce((sum, { count }) => sum + count, 0);
}

const results = [];
for (const size of SIZES) {
  const stores = [1, 2].map((node) => openAmong(`changes-${size}-${node}.db`, node, size));
  const net = netOf(stores);
  net.frameMs = 20; // Some comparisons meet a change on its way.
  const write = (count: number): void => {
    for (let n = 0; n < count; n++) {
      net.put(1, n, `row-${n % 50}`, String(net.nowMs).padStart(9));
      net.run(50);
    }
    net.run(100);
  };
  write(300);
  net.frames.length = 0;
  await blocksRun();
  write(400);
  results.push({
    blocks: await blocksRun(),
    bytes: bytesIn(net.frames),
    reports: net.frames.filter(({ frame }) => frame.kind === "recent").length,
    digests: new Set(stores.map((database) => database.digest())).size,
  });
  for (const database of stores) database.close();
}
process.stdout.write(JSON.stringify(results));
