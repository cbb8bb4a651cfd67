/** Makes nine bare hosts a fleet as a new user would, and follows the pages about regions and keys on it. */
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { actAsOperator, manualBlocks, needsRealNetwork } from "@patina/testkit";
import { expect, test } from "vitest";
import { AsPrinted, STORE } from "../testing/as-printed.ts";
import { WITHIN_MS } from "../testing/replicas.ts";
import { withDirectoryStore } from "../testing/stores.ts";

const HELLO_HOST = "127.0.0.7";
const ROUTER = "https://global-1.internal:8080";
const IN_FRA = "https://fra-1.internal:8080";
const DNS = { PATINA__DNS__ADDRESS: "0.0.0.0:8600", PATINA__DNS__DOMAIN: "patina.internal" };

let site: AsPrinted;

test(
  "nine bare hosts become a fleet, which changes its regions and keys",
  { ...needsRealNetwork(), timeout: 900_000 },
  async () => {
    site = await AsPrinted.start({ global: 3, iad: 3, fra: 3, syd: 1 });
    for (const router of site.fleet.hosts("global")) router.env = { ...router.env, ...DNS };
    await site.patina("fleet", "init", "--region", "iad", "fra", "--checkpoints", STORE);
    for (const { cluster, name } of site.fleet.hosts().filter((host) => host.cluster !== "syd"))
      await site.deliver(await site.patina("fleet", "add", name, "--region", cluster, "--address", `${name}.internal`));
    const identity = join(site.home, "patina-fleet/operator");
    site.env["PATINA_IDENTITY"] = identity;
    await site.patina("context", "prod", ROUTER);
    await site.eventually(["status"], /(3 of 3[^]*){3}/);
    await expectReadersWork(identity);
    await changeRegions();
    await replaceKeys();
  },
);

async function expectReadersWork(identity: string): Promise<void> {
  const insert = `INSERT INTO machines (id, app, state, address) VALUES ('m-1', 'hello', 'started', '${HELLO_HOST}:80')`;
  await site.patina("exec", "--region", "iad", insert);
  await site.eventually(["apps", "resolve", "hello", "--near", "fra"], /m-1/);
  await site.eventually(["verify", "--all"]);
  expect((await fetch("http://iad-1.internal:8080/v1/apps")).status).toBe(401);
  actAsOperator(IN_FRA, "fra", identity);
  actAsOperator(ROUTER, "global", identity);
  const soon = { timeout: WITHIN_MS };
  await expect.poll(async () => new PatinaClient(IN_FRA).text("/v1/apps/hello/placement"), soon).toContain(HELLO_HOST);
  let watched = "";
  for await (const event of new PatinaClient(ROUTER).events("/v1/apps/hello/watch", { timeoutMs: WITHIN_MS })) {
    watched = JSON.stringify(event);
    if (watched.includes(HELLO_HOST)) break;
  }
  expect(watched).toContain(HELLO_HOST);
  const dns = new Resolver();
  dns.setServers([site.fleet.host("global-1").dns]);
  expect(await dns.resolve4("hello.patina.internal")).toEqual([HELLO_HOST]);
  await site.patina("checkpoint", "create", "--region", "iad");
  await site.patina("checkpoint", "verify", "latest", "--region", "iad");
  await site.eventually(["verify", "--all"], /(equal[^]*){9}/);
}

async function changeRegions(): Promise<void> {
  await follow("regions#Adding a region");
  await startApp("syd-1", "far");
  await startApp("iad-3", "parted");
  await follow("regions#Splitting a region");
  const parted = await site.eventually(["apps", "resolve", "parted"], /ewr +parted-1 +started +iad-3/);
  expect(parted).not.toMatch(/iad +parted-1/);
  await follow("regions#Retiring a region");
  expect(await site.attempt("apps", "resolve", "far")).toMatchObject({ status: 3 });
}

async function replaceKeys(): Promise<void> {
  const authority = join(site.home, "patina-fleet/authorities/iad/ca.crt");
  const before = readFileSync(authority, "utf8");
  for (const section of ["Renewing certificates", "After a key has leaked"]) await follow(`keys#${section}`);
  expect(readFileSync(authority, "utf8")).not.toContain(before);
  await startApp("iad-2", "rotated");
  await site.eventually(["verify", "--all"]);
  await site.patina("fleet", "rotate", "--global");
  const undelivered = await site.attempt("fleet", "rotate", "--global");
  expect(undelivered).toMatchObject({ status: 4, stderr: expect.stringContaining("fra-2") });
}

async function startApp(worker: string, app: string): Promise<void> {
  const { cluster } = site.fleet.host(worker);
  const insert = `INSERT INTO machines (id, app, state) VALUES ('${app}-1', '${app}', 'started')`;
  await site.eventually(["exec", "--region", cluster, insert]);
  await site.eventually(["move", `${app}-1`, "--to", worker]);
  await site.eventually(["apps", "list"], new RegExp(`${app} +${cluster}`));
}

/** A command may have to wait until agents have loaded the files of the one before, as the pages say. */
async function follow(page: string): Promise<void> {
  for (const line of manualBlocks(`operate/${page}`, "sh").flatMap((block) => block.trim().split("\n"))) {
    const command = withDirectoryStore(line, STORE).replace(/ +#.*/, "").replace(" --ssh", "").trim();
    const stopped = /^ssh root@(\S+)\.internal systemctl disable --now patina-/.exec(command)?.[1];
    const [program, ...args] = command.split(" ");
    expect(program, line).toBe(stopped === undefined ? "patina" : "ssh");
    const printed = stopped === undefined ? await site.eventually(args) : "";
    const leaving = stopped ?? /--worker (\S+)/.exec(command)?.[1];
    if (leaving !== undefined) await site.fleet.host(leaving).stop();
    if (line.includes(" --ssh")) await site.deliver(printed);
  }
}
