/** Patina on the S3 servers that people host themselves. Each one gets exactly the URL parameters that the guide's table gives for it. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { type Examination, openObjectStore } from "@patina/checkpoint";
import {
  CEPH_PROGRAMS,
  type CephServer,
  OBJECT_STORE_CASES,
  type S3Server,
  startCephServer,
  startGarageServer,
  startMinioServer,
  startSeaweedServer,
} from "@patina/checkpoint/testing";
import { CREATE_ONLY_TEST_EVERY_MS } from "@patina/backup";
import { type Fleet, outputOf, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { put } from "../testing/replicas.ts";
import { generationAt, untilCheckpointed } from "../testing/restores.ts";
import { expectRestoredRows, failure, moveStore, storeAt, takeBase } from "../testing/stores.ts";

const GUIDE = readFileSync(new URL("../../../guide/operate/backups.md", import.meta.url), "utf8");
const LONG = { timeout: 600_000 };
const WITHIN_MS = 90_000;
const RESTORE = ["region", "restore", "--region", "iad", "--from", "latest", "--replace"];

const ceph = needs(...CEPH_PROGRAMS);
/** `name` is the first cell of the server's row. `lacks` matches the cases of an object store that it cannot pass. */
const SERVERS = [
  { name: "MinIO", skip: needs("minio"), start: startMinioServer, hasLock: true },
  // Patina never reads a key that is also the folder of another.
  { name: "SeaweedFS", skip: needs("weed"), start: startSeaweedServer, hasLock: true, lacks: /so are folders/ },
  { name: "Garage", skip: needs("garage"), start: startGarageServer, lacks: /concurrent puts/ },
  { name: "Ceph", skip: ceph, start: startCephServer },
  {
    name: "Ceph with versioning",
    skip: ceph,
    start: startCephServer,
    isVersioned: true,
    hasLock: true,
    lacks: /concurrent puts/,
  },
];

function parametersFor(name: string): string[] {
  // An earlier table of the page has rows for the same servers.
  const table = GUIDE.slice(GUIDE.indexOf("| URL parameters"));
  const rows = table.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  const [, , cell = ""] = must(
    rows.find((cells) => cells[1] === name),
    `the guide's row for ${name}`,
  );
  return cell === "nothing" ? [] : cell.replaceAll("`", "").split("&");
}

async function doctor(url: string): Promise<{ status: number | null; level: string; probes: Record<string, string> }> {
  const { status, stdout, stderr } = await runPatina(["checkpoint", "doctor", url, "-o", "json"]);
  const { level = stderr, probes = [] } = JSON.parse(stdout || "{}") as Partial<Examination>;
  return { status, level, probes: Object.fromEntries(probes.map((it) => [it.question, `${it.verdict}: ${it.found}`])) };
}

/** Every agent writes a row, and the agents store all rows on their own. */
async function writeAndStore(fleet: Fleet, written: string[]): Promise<void> {
  for (const host of fleet.hosts("iad")) {
    written.push(`row-${String(written.length).padStart(3, "0")}`);
    await put(host, written.slice(-1));
  }
  await fleet.untilEqual("iad");
  await untilCheckpointed(fleet.host("iad-1"));
}

async function untilStatus(fleet: Fleet, wanted: number, withinMs = WITHIN_MS): Promise<string> {
  let printed = "";
  const hasStatus = async (): Promise<boolean> => {
    const { status, stdout } = await fleet.patina("status");
    printed = stdout;
    return status === wanted;
  };
  await until(() => `patina status exits with ${wanted}:\n${printed}`, hasStatus, withinMs);
  return printed;
}

for (const { name, skip, start, isVersioned = false, lacks } of SERVERS) {
  describe(name, skip, () => {
    let server: S3Server;
    beforeAll(async () => void (server = await start()));
    afterAll(async () => server.stop());

    async function newStore(parameters = parametersFor(name)): Promise<string> {
      const url = await server.newStoreUrl();
      if (isVersioned) await server.setVersioning(url, "Enabled");
      return [url, ...parameters].join("&");
    }

    test("doctor accepts the guide's parameters, and needs each of them", LONG, async () => {
      const parameters = parametersFor(name);
      const level = parameters.includes("create_only=0") ? "rendezvous-only" : "create-only";
      expect(await doctor(await newStore())).toMatchObject({ status: 0, level });
      for (const left of parameters) {
        const url = await newStore(parameters.filter((it) => it !== left));
        const { status, stdout, stderr } = await runPatina(["checkpoint", "doctor", url]);
        expect(status, `without ${left}`).not.toBe(0);
        expect(stdout + stderr).toContain(left.replace(/=.*/, "="));
        expect(stdout.includes("likely cause is the bucket's versioning")).toBe(isVersioned);
      }
    });

    test("behaves as an object store", LONG, async () => {
      const cases = OBJECT_STORE_CASES.filter((it) => lacks?.test(it.name) !== true);
      for (const { name: what, run } of cases)
        await expect(run(openObjectStore(await newStore())), what).resolves.toBeUndefined();
    });

    test("three agents take checkpoints together, and their lost region is restored", LONG, async () => {
      const fleet = await startQuietFleet({ global: 1, iad: 3 }, SCHEDULED, { checkpoints: await newStore() });
      onTestFinished(async () => fleet.stop());
      const written: string[] = [];
      await writeAndStore(fleet, written);
      const bases = await Promise.all(fleet.hosts("iad").map(takeBase));
      for (const id of bases) await outputOf(fleet.patina("checkpoint", "verify", id, "--drill", "--region", "iad"));
      await writeAndStore(fleet, written);
      await untilStatus(fleet, 0);

      await fleet.loseDisks("iad");
      await fleet.startAgents("iad");
      await expectRestoredRows(fleet, written);

      await writeAndStore(fleet, written);
      await fleet.loseDisks("iad");
      await outputOf(fleet.patina(...RESTORE));
      await fleet.startAgents("iad");
      await expectRestoredRows(fleet, written);
      expect(await generationAt(fleet.host("iad-1"))).toBe(2);
      await writeAndStore(fleet, written);
      await untilStatus(fleet, 0);
    });
  });
}

for (const { name, skip, start } of SERVERS.filter((it) => !parametersFor(it.name).includes("create_only=0"))) {
  test(`${name} lets one of eight clients with the same bytes create an object`, { ...skip, ...LONG }, async () => {
    const server = await start();
    onTestFinished(server.stop);
    const url = [await server.newStoreUrl(), ...parametersFor(name)].join("&");
    for (const key of ["a", "b", "c", "d"]) {
      const stores = Array.from({ length: 8 }, () => openObjectStore(url, { entropy: randomBytes }));
      const answers = await Promise.all(stores.map(async (store) => store.putIfAbsent(key, Buffer.from("same"))));
      expect(answers.filter((answer) => answer === "created")).toHaveLength(1);
    }
  });
}

for (const { name, skip, start } of SERVERS.filter(({ hasLock }) => hasLock)) {
  test(`doctor calls the object lock of ${name} good only with a default retention`, { ...skip, ...LONG }, async () => {
    const server = await start();
    onTestFinished(server.stop);
    const url = [await server.newStoreUrl({ hasObjectLock: true }), ...parametersFor(name)].join("&");
    expect((await doctor(url)).probes["object lock"]).toMatch(/^advice: on, but/);
    await server.setDefaultRetention(url, 2);
    const { status, probes } = await doctor(url);
    expect([status, probes["object lock"]]).toEqual([0, expect.stringMatching(/^good: .* 2 days/)]);
  });
}

describe("a bucket of Ceph whose settings change", ceph, () => {
  let server: CephServer;
  beforeAll(async () => void (server = await startCephServer()));
  afterAll(async () => server.stop());

  test("doctor accepts a right to list only the prefix, and still sees a missing right to read", LONG, async () => {
    await server.admin("user", "create", "--uid=writer", "--display-name=writer", "--access-key=W", "--secret=W");
    await server.addProfile("writer", { id: "W", secret: "W" });
    const url = await server.newStoreUrl({ profile: "writer" });
    const bucket = `arn:aws:s3:::${new URL(url).hostname}`;
    const rule = { Effect: "Allow", Principal: { AWS: "arn:aws:iam:::user/writer" } };
    const Condition = { StringLike: { "s3:prefix": "some/prefix/*" } };
    const objects = { ...rule, Resource: `${bucket}/some/prefix/*` };
    const policy = [
      { ...objects, Action: ["s3:PutObject", "s3:GetObject"] },
      { ...rule, Action: "s3:ListBucket", Resource: bucket, Condition },
    ];
    await server.setPolicy(url, policy);
    const { status, level, probes } = await doctor(url);
    expect([status, level]).toEqual([0, "create-only"]);
    expect(probes["versioning"]).toContain("cannot be read (AccessDenied)");
    // Ceph lets a user read the objects that it has written, unless a rule denies that.
    await server.setPolicy(url, [...policy, { ...objects, Effect: "Deny", Action: "s3:GetObject" }]);
    const denied = { "create-only writes": expect.stringContaining("lack a permission") };
    expect(await doctor(url)).toMatchObject({ status: 7, level: "unusable", probes: denied });
  });

  test("the printed bucket policy lets its principal use one store, and no store within it", LONG, async () => {
    await server.admin("user", "create", "--uid=iad", "--display-name=iad", "--access-key=I", "--secret=I");
    await server.addProfile("iad", { id: "I", secret: "I" });
    const url = await server.newStoreUrl({ profile: "iad" });
    const policy = await outputOf(runPatina(["checkpoint", "policy", url, "--principal", "arn:aws:iam:::user/iad"]));
    await server.setPolicy(url, (JSON.parse(policy) as { Statement: object[] }).Statement);
    const probes = { "what is absent": expect.stringMatching(/^good/), delete: expect.stringMatching(/^good/) };
    expect(await doctor(url)).toMatchObject({ status: 0, level: "create-only", probes });
    await expect(openObjectStore(url.replace("?", "/fra?")).list("v1/")).rejects.toThrow("lack a permission");
  });

  test("doctor asks for create_only=0 even after versioning was suspended", LONG, async () => {
    const url = await server.newStoreUrl();
    for (const status of ["Enabled", "Suspended"] as const) await server.setVersioning(url, status);
    expect(await doctor(url)).toMatchObject({ status: 7, probes: { delete: expect.stringContaining("suspended") } });
    expect(await doctor(`${url}&create_only=0`)).toMatchObject({ status: 0 });
  });

  test("versioning fails status while checkpoints go on, and the printed remedy ends that", LONG, async () => {
    const url = await server.newStoreUrl();
    const fleet = await startQuietFleet({ global: 1, iad: 2 }, SCHEDULED);
    onTestFinished(async () => fleet.stop());
    const restartAll = async (): Promise<void> => {
      for (const host of fleet.hosts()) await host.restart();
    };
    await fleet.deliver(await outputOf(moveStore(fleet, url, "--encrypt")));
    const written: string[] = [];
    await writeAndStore(fleet, written);
    await untilStatus(fleet, 0);

    await server.setVersioning(url, "Enabled");
    const printed = (await untilStatus(fleet, 7, 2 * CREATE_ONLY_TEST_EVERY_MS)).replaceAll(/\s+/g, " ");
    expect(printed).toContain("likely cause is the bucket's versioning");
    await fleet.loseDisks("iad");
    await fleet.startAgents("iad");
    await expectRestoredRows(fleet, written);
    await writeAndStore(fleet, written);
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    await untilStatus(fleet, 7);
    const checked = await fleet.patina("config", "check", fleet.host("iad-1").config);
    expect([checked.status, checked.stdout + checked.stderr]).toEqual([0, expect.stringContaining("If-None-Match")]);
    expect(await fleet.patina(...RESTORE)).toSatisfy(failure("create_only=0"));

    const [, accepting = ""] = must(/`patina fleet init --checkpoints '(\S+)'`/.exec(printed) ?? undefined, printed);
    expect(await moveStore(fleet, accepting)).toSatisfy(failure("patina fleet init --checkpoints"));
    const changed = await fleet.provision("init", "--checkpoints", accepting);
    expect(changed).toMatchObject({ status: 0, stderr: expect.stringContaining("the same store") });
    await fleet.deliver(await outputOf(fleet.provision("renew", "--out", join(fleet.dir, "machines"))));
    // While hosts name both URLs, commands still find the key, and a restore accepts the agents.
    await fleet.host("iad-1").restart();
    await outputOf(fleet.patina("checkpoint", "verify", "--region", "iad"));
    await outputOf(fleet.patina(...RESTORE, "--store", accepting));
    await expectRestoredRows(fleet, written);
    await restartAll();
    expect(await Promise.all(fleet.hosts().map(storeAt))).toEqual(fleet.hosts().map(() => accepting));
    await writeAndStore(fleet, written);
    expect(await untilStatus(fleet, 0)).not.toMatch(/former|If-None-Match/);
  });
});
