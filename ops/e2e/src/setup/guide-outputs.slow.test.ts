/** The guide's commands print what their pages show. The tests share one fleet and build on each other, so run the whole file. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { DevFleet, manualBlocks, outputOf, PATINA, startProgram } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { GuideReader, UNTIL_SETTLED } from "../testing/guide-reader.ts";
import { expectMentionedLookups } from "../testing/mentioned-lookups.ts";

const HOLD_DOWN_MS = 300;
const PRINTED_STORE = "s3://my-bucket/patina?region=eu-central-1";
const PRINTED_TIME = "2026-03-01T12:00:00Z";

let dir: string;
let fleet: DevFleet;

const firstWorker = (region: string) => new PatinaClient(fleet.api(region, 0));
const untilSucceeds = async (...args: string[]) =>
  vi.waitFor(async () => outputOf(fleet.patina(...args)), UNTIL_SETTLED);

async function addMachine(region: string, id: string, app: string, address: string): Promise<void> {
  const sql = "INSERT INTO machines (id, app, worker, state, address) VALUES (?, ?, ?, 'started', ?)";
  await firstWorker(region).transact([[sql, [id, app, `${region}-1`, address]]]);
}

/** Returns the port of a server that passes every check until the test ends. */
async function startService(): Promise<number> {
  const server = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

function testPage(name: string, follow: (page: GuideReader) => Promise<void>): void {
  test(`the page ${name}`, async () => {
    const page = new GuideReader(name, fleet, dir);
    await follow(page);
    page.finish();
  });
}

describe("commands print the output shown on", needs("curl", "dig", "jq", "sqlite3"), () => {
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "patina-guide-"));
    fleet = await DevFleet.start(dir, HOLD_DOWN_MS);
    await addMachine("iad", "m-1", "hello", "10.0.0.7:8080");
    await addMachine("fra", "m-2", "hello", "10.2.0.7:8080");
    await addMachine("iad", "web-1", "web", "10.0.0.8:80");
    await addMachine("iad", "c-1", "cache-0", "10.0.0.9:6379");
    await untilSucceeds("verify", "--all");
  });

  afterAll(async () => {
    await fleet.stop();
    rmSync(dir, { recursive: true });
  });

  testPage("use/lookups", async (page) => {
    await page.read("curl");
    await page.read("patina apps resolve");
    for (const _kind of ["all regions", "one region"]) await page.watch("curl -sN");
    await page.read("dig");
    await page.run("patina apps local add");
    await outputOf(fleet.patina("apps", "local", "remove", "db", "*-cache"));
  });

  testPage("use/deploy#How traffic is split between regions", async (page) => {
    await page.read("patina apps explain");
  });

  test("no page, for the lookups that the guide only mentions", async () => expectMentionedLookups(fleet));

  testPage("integrate/consul#Enabling the Consul listener", async (page) => {
    await page.read("curl");
  });

  testPage("operate/monitoring", async (page) => {
    for (const command of ["status", "members", "verify"]) await page.read(`patina ${command}`);
    await page.read("curl");
    await page.read("patina timeline");
    await page.run("patina workers drain");
    await page.read("patina events");
    const drains = await untilSucceeds("events", "--region", "iad", "--action", "drain");
    must(/^when .*\n.*drain iad-2 +done +anonymous .*new disk/.exec(drains)?.[0], `the drain in ${drains}`);
    await outputOf(fleet.patina("workers", "resume", "iad-2"));
  });

  testPage("operate/hosts", async (page) => {
    await page.read("patina workers list");
    await page.run("patina workers drain", { "--wait": "--wait --grace 0s" });
    for (const command of ["resume", "auto-remove"]) await page.run(`patina workers ${command}`);
  });

  testPage("operate/regions", async (page) => {
    await page.read("patina region drain");
  });

  testPage("use/client#Leases for your own scheduler", async (page) => {
    await page.run("curl");
    await addMachine("iad", "iad-1/my-scheduler/web-1", "web", "10.0.0.7:8080");
    await page.run("patina exec");
    await untilSucceeds("verify", "--region", "iad");
    await page.run("patina workers release");
  });

  testPage("operate/undo", async (page) => {
    await untilSucceeds("checkpoint", "create", "--region", "iad");
    const store = pathToFileURL(join(dir, "fleet/checkpoints")).href;
    const here = { [PRINTED_STORE]: store, [PRINTED_TIME]: new Date().toISOString() };
    await firstWorker("iad").transact(["DELETE FROM machines WHERE app = 'web'"]);
    await untilSucceeds("verify", "--region", "iad");
    await page.read("patina region undo", here);
    await page.run("patina region undo", here);
    await page.read("patina apps history");
    await page.read("patina apps resolve", { "14:32": "0s" });
    await page.read("curl");
    await page.read("curl", { "at=10m": "at=0s" });
    await page.run("patina checkpoint export", here);
    await page.run("sqlite3");
  });

  testPage("operate/troubleshooting", async (page) => {
    await addMachine("iad", "blog-1", "blog", "10.0.0.7:80");
    await addMachine("iad", "blog-2", "blog", "10.0.0.8:80");
    await untilSucceeds("verify", "--all");
    await untilSucceeds("checkpoint", "create", "--region", "iad");
    await firstWorker("iad").transact(["DELETE FROM machines WHERE app = 'blog'"]);
    await page.read("patina status");
    await page.read("patina apps explain", { blog: "blog || test $? = 3" });
    await page.read("patina quarantine list");
    await page.run("patina switch off feature");
    await page.read("patina switch");
  });

  testPage("use/client#Moving a machine", async (page) => {
    await page.run("patina move m-1");
    await untilSucceeds("verify", "--all");
    await page.run("patina move --settle");
  });

  testPage("use/register", async (page) => {
    const port = await startService();
    const services = mkdtempSync(join(dir, "services-"));
    const definition = must(manualBlocks("use/register", "toml")[0], "a service definition");
    writeFileSync(join(services, "billing.toml"), definition.replace("9000", String(port)));
    const flags = ["--services", services, "--agent", fleet.api("iad", 0), "--state", join(dir, "registrar")];
    const registrar = startProgram(process.execPath, [PATINA, "register", ...flags]);
    onTestFinished(async () => registrar.stop());
    await page.read("patina apps resolve");

    const canary = must(manualBlocks("use/deploy", "toml")[0], "a canary's definition");
    writeFileSync(join(services, "canary.toml"), canary.replace("9001", String(await startService())));
    await new GuideReader("use/deploy#Running a canary", fleet, dir).read("patina apps explain");
    const undoing = new GuideReader("use/deploy#Undoing a deploy", fleet, dir);
    for (const command of ["apps history", "apps resolve", "region undo"])
      await undoing.read(`patina ${command}`, { "10 minutes ago": "0s" });
  });

  testPage("operate/backups", async (page) => {
    await page.read("patina checkpoint list");
    await page.run("patina checkpoint create");
    await page.read("patina region rollback --region iad --to latest --dry-run");
    for (const command of ["info", "verify --quick", "verify --drill", "prune"])
      await page.read(`patina checkpoint ${command}`);
  });

  test("the page operate/backups, where it only describes the output", async () => {
    const printed = async (...args: string[]) => untilSucceeds("checkpoint", ...args, "--region", "iad");
    expect(await printed("list")).toContain("-base-");
    await expect.poll(async () => printed("info"), UNTIL_SETTLED).toMatch(/up to date .* none/);
    expect(await printed("verify", "--quick")).toContain("whole");
    expect(await printed("prune")).toContain("Nothing was changed");
  });
});
