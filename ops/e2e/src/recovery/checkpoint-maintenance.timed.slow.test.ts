/** Maintenance of checkpoints on real processes: automatic drills, pruning, and a lost bucket. */
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@patina/base";
import { type CommandResult, type Fleet, type Host, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 }, { "checkpoint.retention": "none" });
});
afterAll(async () => fleet.stop());

const agents = () => fleet.hosts("iad");
const client = () => must(agents()[0], "an agent").client;

async function patina<T>(status: number, ...args: string[]): Promise<T> {
  const ran = await fleet.patina(...args, "-o", "json");
  expect(`${ran.status} ${ran.stderr}`).toMatch(new RegExp(`^${status} `));
  return JSON.parse(ran.stdout) as T;
}

interface Taken {
  readonly id: string;
  readonly content: { readonly chunks: readonly { readonly id: string; readonly copy: number }[] };
}

/** If the agent is already taking a checkpoint on its own, this one follows it. */
async function created(): Promise<Taken> {
  const [taken] = await patina<Taken[]>(0, "checkpoint", "create", "--region", "iad");
  return must(taken, "a checkpoint");
}

interface Info {
  readonly newest: string;
  readonly verified: string | null;
  readonly restoreSeconds: number | null;
  readonly lost: readonly string[];
}
const info = async (): Promise<Info> =>
  must((await patina<Info[]>(0, "checkpoint", "info", "--region", "iad"))[0], "iad");

test("a member that did not take a base restores it automatically, after which the base counts as verified", async () => {
  await client().transact(["INSERT INTO machines (id, app, state) VALUES ('m-1', 'hello', 'started')"]);
  // An agent that is alone verifies its own base, as each is for a moment in a restart. So the taker's schedule begins last.
  const [taker, other] = agents() as [Host, Host];
  await taker.client.request("/v1/checkpoints", { method: "POST", body: {}, timeoutMs: 30_000 });
  await fleet.untilEqual("iad");
  await other.restart(SCHEDULED);
  await until("a base is verified", async () => (await info()).verified !== null, 60_000);
  const { verified, restoreSeconds, lost } = await info();
  expect(restoreSeconds).toBeGreaterThan(0);
  expect(lost).toEqual([]);
  const base = await patina<{ by: { node: string } }>(
    0,
    "checkpoint",
    "info",
    must(verified, "an id"),
    "--region",
    "iad",
  );
  const store = fileURLToPath(fleet.checkpoints);
  const proofs = readdirSync(join(store, "v1/iad/v", String(verified)));
  expect(proofs.filter((name) => !name.includes(base.by.node))).not.toEqual([]);
  const leftovers = (): string[] => readdirSync(dirname(other.nodeDir)).filter((name) => name.includes(".drill-"));
  await expect.poll(leftovers).toEqual([]);
  await taker.restart(SCHEDULED);
});

test("a drill compares the checkpoint with live rows, and the metrics show the state of the checkpoints", async () => {
  await until("a checkpoint has the row", async () => {
    const [proof] = await patina<{ sampled: number; tookMs: number }[]>(
      0,
      "checkpoint",
      "verify",
      "--drill",
      "--region",
      "iad",
    );
    return (proof?.sampled ?? 0) > 0;
  });
  const text = await must(agents()[0], "an agent").client.text("/metrics");
  const value = (name: string) => Number(new RegExp(`^${name} (.+)$`, "m").exec(text)?.[1]);
  expect(value("patina_checkpoint_age_seconds")).toBeLessThan(400);
  expect(value("patina_checkpoint_verified_age_seconds")).toBeLessThan(400);
  expect(value("patina_checkpoint_behind_seconds")).toBeLessThan(60);
  expect(value("patina_checkpoint_drill_seconds")).toBeGreaterThan(0);
  expect(text).toMatch(/^patina_checkpoint_failures_total\{work="take"\} 0$/m);
});

test("prune explains what it keeps, and deletes nothing without --yes", async () => {
  const [report] = await patina<{ isDryRun: boolean; keep: unknown[]; go: unknown[] }[]>(
    0,
    "checkpoint",
    "prune",
    "--region",
    "iad",
  );
  expect(report).toMatchObject({ isDryRun: true, go: [] });
  expect(must(report, "a report").keep.length).toBeGreaterThan(0);
  await patina(0, "checkpoint", "prune", "--yes", "--region", "iad");
  const text = (await fleet.patina("checkpoint", "prune", "--region", "iad")).stdout;
  expect(text).toContain("the newest");
});

/** Follows ops/runbooks/damaged-checkpoint.md. */
test("a drill of a damaged checkpoint fails, is not recorded as verified, and marks the damaged chunk", async () => {
  const taken = await created();
  const { id, content } = taken;
  const chunk = String(content.chunks[0]?.id);
  const store = join(fileURLToPath(fleet.checkpoints), "v1/iad");
  const path = join(store, "img", chunk.slice(0, 2), `${chunk}.${content.chunks[0]?.copy}`);
  writeFileSync(path, Buffer.from(readFileSync(path)).fill(0, 10, 50));
  const failed = await fleet.patina("checkpoint", "verify", "--drill", id, "--region", "iad");
  expect(failed).toMatchObject({ status: 7, stderr: expect.stringContaining("checkpoint-damaged") as string });
  expect(existsSync(join(store, "v", id))).toBe(false);
  const metrics = await Promise.all(agents().map(async (agent) => agent.client.text("/metrics")));
  expect(metrics.join("")).toMatch(/^patina_checkpoint_failures_total\{work="drill"\} [1-9]/m);
  expect(existsSync(join(store, "damaged", chunk.slice(0, 2), `${chunk}.${content.chunks[0]?.copy}.json`))).toBe(true);
  await patina(0, "checkpoint", "verify", "--drill", (await created()).id, "--region", "iad");
  // The checkpoint has one chunk. The new base stored its content under another id.
  await patina(7, "checkpoint", "verify", id, "--region", "iad");
});

/** Follows ops/runbooks/lost-bucket.md. */
test("a lost bucket is reported, stops all pruning, and is filled again by the next checkpoint", async () => {
  const store = fileURLToPath(fleet.checkpoints);
  expect((await fleet.patina("checkpoint", "verify", "--quick", "--region", "iad")).status).toBe(0);
  const objects = join(store, "v1/iad");
  const lostWith = async (...args: string[]): Promise<CommandResult> => {
    for (let lost = 0; ; lost++) {
      if (existsSync(objects)) renameSync(objects, `${objects}-lost-${args[0]}-${lost}`);
      const ran = await fleet.patina("checkpoint", ...args, "--region", "iad");
      // Otherwise a member has written to the store meanwhile, and the store is moved away again.
      if (!existsSync(objects)) return ran;
    }
  };
  expect(await lostWith("verify", "--quick")).toMatchObject({
    status: 7,
    stdout: expect.stringContaining("missing") as string,
  });
  expect(await lostWith("prune", "--yes")).toMatchObject({
    status: 7,
    stderr: expect.stringContaining("retention-refused") as string,
  });
  await created();
  await patina(0, "checkpoint", "verify", "--drill", "--region", "iad");
  await until("no checkpoint is missing", async () => (await info()).lost.length === 0, 30_000);
  expect((await fleet.patina("checkpoint", "verify", "--quick", "--region", "iad")).status).toBe(0);
  expect(existsSync(join(store, "v1/iad/v"))).toBe(true);
});
