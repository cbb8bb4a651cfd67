/** What `patina events` shows, and what a command says when it is interrupted or repeated. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { needs } from "@patina/base/testing";
import { API } from "@patina/contract";
import { type Fleet, outputOf, PATINA, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";

const IAD = ["--region", "iad"];

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});
afterAll(async () => fleet.stop());

const patina = async (...args: readonly string[]): Promise<string> => outputOf(fleet.patina(...args));
const generation = async (): Promise<number> => (await fleet.client("iad-1").call(API.getDigest)).cluster.generation;
const count = async (): Promise<unknown> =>
  (await fleet.client("iad-1").query("SELECT count(*) FROM machines")).rows[0]?.[0];

test("ordinary writes leave no event; the end of an app and a drain name their token", async () => {
  const token = await fleet.token("iad", "write");
  const scheduler = new PatinaClient(fleet.host("iad-2").api, { sign: async () => `Bearer ${token}` });
  const before = await eventsOf(fleet, "iad");
  const machines = await fleet.machines.spread("web", 300, [fleet.host("iad-2")]);
  await fleet.machines.stop(machines.slice(0, 50));
  expect(await eventsOf(fleet, "iad")).toEqual(before);

  await scheduler.transact(["DELETE FROM machines WHERE app = 'web'"]);
  await scheduler.call(API.drainHost);
  await scheduler.call(API.resumeHost);
  const by = `token ${token.split("_")[1]}`;
  expect((await eventsOf(fleet, "iad")).slice(0, 3).toSorted((a, b) => a.action.localeCompare(b.action))).toMatchObject(
    [
      { action: "boot", subject: "iad-2", by },
      { action: "delete", subject: "machines of web", detail: "250 rows", by, agent: "iad-2", outcome: "done" },
      { action: "shutdown", subject: "iad-2", by },
    ],
  );
  expect(await patina("events", "--action", "delete")).toMatch(
    /iad +delete machines of web \(250 rows\) +done +token /,
  );
});

test("a refused removal is recorded as failed, and a drain that waits is one event", async () => {
  await expect(fleet.client("iad-1").call(API.removeWorker, { path: { name: "iad-2" } })).rejects.toThrow(
    "as alive or suspect",
  );
  await patina("workers", "drain", "iad-2", "--wait", "--grace", "1ms", "--reason", "new disk \u001b[2J");
  await patina("workers", "resume", "iad-2");
  await fleet.untilEqual("iad");
  const shown = await patina("events", ...IAD, "--limit", "3");
  expect(shown).toMatch(
    /resume iad-2 +done[^]*drain iad-2 +done +operator \(\S+\) +new disk \\x1b\[2J\n[^]*remove iad-2 .*as alive or suspect\) +failed/,
  );
});

test("an agent that restores itself says so", async () => {
  await fleet.machines.spread("shop", 4, [fleet.host("iad-1")]);
  const { id } = await fleet.client("iad-1").call(API.createCheckpoint);
  await fleet.host("iad-2").loseDisk();
  await fleet.host("iad-2").start();
  const recovered = {
    action: "recover",
    subject: "iad-2",
    by: "patina",
    detail: expect.stringContaining(id) as unknown,
  };
  await expect.poll(async () => (await eventsOf(fleet, "iad"))[0]).toMatchObject(recovered);
});

/** Runs a command on a pseudo-terminal, presses Ctrl-C when `cue` appears, and returns all that the terminal received. */
async function interruptOnTerminal(cue: string, ...args: readonly string[]): Promise<string> {
  const command = [process.execPath, PATINA, ...args].join(" ");
  const env = { ...process.env, ...fleet.env, NO_COLOR: "1" };
  const terminal = spawn("script", ["-qec", `exec ${command}`, "/dev/null"], { env });
  let shown = "";
  terminal.stdout.setEncoding("utf8").on("data", (text: string) => {
    const wasCued = shown.includes(cue);
    shown += text;
    if (!wasCued && shown.includes(cue)) terminal.stdin.write("\u0003");
  });
  await once(terminal, "close");
  return shown;
}

/** Finds the codes that switch a mode, such as the cursor's visibility. Mode 2026 only groups the changes of one write. */
const switchedModes = (shown: string): string[] => shown.match(/\[\?(?!2026)\d+[hl]/g) ?? [];

test("Ctrl-C during a restore's progress bar leaves the terminal as it was", needs("script"), async () => {
  await patina("checkpoint", "create", ...IAD);
  const shown = await interruptOnTerminal("MiB/s", "region", "rollback", "--to", "latest", ...IAD);
  expect(shown).toMatch(/iad \w+ [█░]{30} \d+% [^]*Interrupted\./);
  expect(shown.slice(shown.indexOf("Interrupted."))).not.toContain("\u001b");
  expect(switchedModes(shown)).toEqual([]);
});

test("Ctrl-C during an import erases its progress bar before the summary", needs("script"), async () => {
  const file = join(fleet.dir, "same-row.ndjson");
  writeFileSync(file, '{"id":"imported","app":"imported","state":"stopped"}\n'.repeat(500_000));
  const shown = await interruptOnTerminal(" left", "import", "machines", file, ...IAD);
  await patina("exec", "DELETE FROM machines WHERE id = 'imported'", ...IAD);
  expect(shown).toMatch(/[█░]{30} \d+% {2}\d+ rows [^]*\[2K[^█░]*--skip \d+[^█░]*$/);
  expect(switchedModes(shown)).toEqual([]);
});

test("on a terminal, a rollback counts down, and Ctrl-C then changes nothing", needs("script"), async () => {
  const shown = await interruptOnTerminal("This starts in", "region", "rollback", "--to", "latest", ...IAD);
  expect(shown).toMatch(/Plan:[^]*reset iad to [^]*This starts in 10 s[^]*Interrupted. Nothing was changed./);
  expect(await fleet.client("iad-1").call(API.getPendingRestore)).toEqual({ pending: null, takes_turns: true });
  expect(await generation()).toBe(1);
});

test("a rollback that is repeated after its agents have followed claims no work", async () => {
  const rollback = ["region", "rollback", "--to", "latest", ...IAD];
  await patina(...rollback);
  // This is what a run leaves behind that is interrupted after it has opened the generation.
  const records = readdirSync(join(fleet.dir, "checkpoints"), { recursive: true, encoding: "utf8" });
  const [finished = ""] = records.filter((path) => /iad.*finished.*\d/.test(path));
  rmSync(join(fleet.dir, "checkpoints", finished));
  await fleet.client("iad-1").transact(["DELETE FROM machines WHERE app = 'shop'"]);
  const again = await patina(...rollback);
  expect([again, await generation(), await count()]).toEqual([
    expect.stringMatching(/^This run has reverted nothing/),
    2,
    0,
  ]);
  expect((await eventsOf(fleet, "iad")).filter(({ action }) => action === "rollback")).toHaveLength(1);
});

test("status names a restore that agents have yet to follow, whether they run or not", async () => {
  await fleet.killAgents("iad");
  const file = join(fleet.dir, "listed.json");
  writeFileSync(file, JSON.stringify(agentsIn(fleet)));
  await patina("region", "restore", "--from", "latest", ...IAD, "--fleet", file, "--reason", "drill");
  const pending = /a restore of iad is pending: \S+operator as \S+ opened generation 3 at \S+ \(drill\)/;
  expect((await fleet.patina("status", "--fleet", file)).stdout).toMatch(pending);

  // A lone agent asks the store by itself every half minute, and a command that does not reach it cannot tell it sooner.
  const router = fleet.host("global-1");
  await router.client.call(API.createCheckpoint);
  writeFileSync(file, JSON.stringify({ ...agentsIn(fleet), regions: {}, global: [] }));
  await router.restart();
  await patina("region", "restore", "--global", "--from", "latest", "--fleet", file);
  const { stdout } = await fleet.patina("status");
  const hasFollowed = router.log().includes("the next stage of a restore");
  expect(stdout.includes("problem  a restore of global is pending") || hasFollowed, stdout).toBe(true);
  await fleet.startAgents("iad");
  await until("iad has followed", async () => (await generation()) === 3);
});
