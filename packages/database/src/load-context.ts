/** Loads the _context_ of a database that is being opened: the replication state that all its components share. */
import { HlcClock } from "@patina/base";
import type { DatabaseOptions } from "./database-options.ts";
import { type DatabaseContext, Engine } from "./engine.ts";
import { Digest } from "./log/digest.ts";
import { GenerationFence } from "./log/generation-fence.ts";
import { Origins } from "./log/origins.ts";
import { Quarantine } from "./log/quarantine.ts";
import { Owners } from "./owners/ownership.ts";
import type { Schema } from "./tables/schema.ts";
import { readDrops } from "./tables/schema-history.ts";

/** The parts that the caller has already created. `sql` and `plain` are the two connections to the SQLite file. */
type GivenParts = Pick<
  DatabaseContext,
  "sql" | "plain" | "guard" | "limits" | "self" | "unknownData" | "moves" | "needsStamp"
>;

export function loadContext(options: DatabaseOptions, schema: Schema, given: GivenParts): DatabaseContext {
  const { node, worker = node, onRow = () => undefined } = options;
  const { sql, plain, limits } = given;
  const sync = { isDurable: false }; // Whether every commit so far has been synced to disk.
  const origins = new Origins(sql); // Which transactions of each writer have been applied.
  const fence = new GenerationFence(sql, origins); // Rejects the writes that a restore has reverted.
  // New timestamps must exceed all stored ones, and also the floor that the last restore has set.
  const clock = new HlcClock(origins.latestTimestamp());
  clock.observe(fence.floor);
  const quarantine = new Quarantine(plain, origins); // Replicated changes that could not be applied.
  const digest = new Digest(sql); // The sum of all row hashes, which replicas compare.
  const owners = new Owners(plain, { node, worker }, origins, limits.conflictsKeptMax);

  const parts = { ...given, sync, origins, fence, clock, quarantine, digest, owners, onRow };
  // The engine reads and writes the schema's tables. It is the only part that a schema change replaces.
  return { ...parts, engine: new Engine(schema, readDrops(sql), parts) };
}
