/** A name with two addresses works 300 ms away, although only its first address leads anywhere. A failure names both. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { CHECKOUT, type CommandResult, Fleet, type Host, needsRealNetwork, PATINA, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";

const ROUND_TRIP_MS = 300;
const WITHIN_MS = 60_000;
/** No host has a route to it, so it is tried last, and fails at once. */
const UNROUTED = "fd79::1";

const CLIENT = `const { connect } = await import(${JSON.stringify(join(CHECKOUT, "packages/client/bundle/index.js"))});
  const [url, token, file] = process.argv.slice(1);
  const patina = connect(url, { token, ca: (await import("node:fs")).readFileSync(file) });
  console.log(await patina.query\`SELECT 7 AS n\`.then(JSON.stringify, String));`;

/** Connects from the frames of a thread and of a process, in which checkpoints reach their store. */
const FRAMES = `import { once } from "node:events";
  import { connect } from "node:net";
  import { isMainThread } from "node:worker_threads";
  import { serveRequests, serveOneRequest, OneShotProcess, RpcWorker } from ${JSON.stringify(join(CHECKOUT, "packages/system/src/index.ts"))};
  const dial = async (host) => void (await once(connect(8080, host), "connect"));
  if (!isMainThread) serveRequests(dial);
  else if (process.send) serveOneRequest(dial);
  else {
    const self = new URL(import.meta.url);
    await new OneShotProcess(self, "connecting").run(process.argv[2]);
    await new RpcWorker(self, undefined, "connecting").ask(process.argv[2]);
    process.exit(0);
  }`;

test("agents, their threads, commands and the client reach it", needsRealNetwork(), async () => {
  const fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 2 }, machines: 0 });
  onTestFinished(async () => fleet.stop());
  const [router, far] = [fleet.host("global-1"), fleet.host("iad-2")];
  await fleet.host("iad-1").stop();
  await router.stop();
  await far.client.transact([
    "INSERT INTO machines (id, app, state, address) VALUES ('m', 'far', 'started', '10.0.0.1:80')",
  ]);
  appendFileSync(join(router.dir, "hosts"), `${far.ip} ${far.address}\n${UNROUTED} ${far.address}\n`);
  await fleet.delay([router], ROUND_TRIP_MS);
  await router.start();

  let told = "";
  const ask = async (host: Host, path: string): Promise<string> => (told = await (await host.fetch(path)).text());
  const isListed = async (): Promise<boolean> =>
    (await ask(router, "/v1/apps/far/endpoints")).includes('"complete":true,"endpoints":[{');
  await until(() => `the router lists the app: ${told}`, isListed, WITHIN_MS);

  const [token, ca] = [await fleet.token("iad", "read"), join(fleet.authority("iad"), "ca.crt")];
  const node = async (...args: string[]): Promise<CommandResult> =>
    router.run([process.execPath, ...args], { PATINA_TOKEN: token, PATINA_CA: ca, PATINA_IDENTITY: undefined });
  const askBoth = async (): Promise<string[]> => {
    const results = [
      await node(PATINA, "query", "--addr", far.api, "--region", "iad", "-o", "json", "SELECT 7 AS n"),
      await node("--input-type=module", "-e", CLIENT, far.api, token, ca),
    ];
    return results.map(({ stdout, stderr }) => stdout + stderr);
  };
  for (const text of await askBoth()) expect(text).toMatch(/^[{[][^]*\b7\s*[}\]]/);
  appendFileSync(join(fleet.dir, "frames.mjs"), FRAMES);
  expect(await node(join(fleet.dir, "frames.mjs"), far.address)).toMatchObject({ status: 0, stderr: "" });

  await far.kill();
  const reason = new RegExp(`does not answer: connect ECONNREFUSED ${far.ip}:8080, connect E\\w+ ${UNROUTED}`);
  for (const text of await askBoth()) expect(text).toMatch(reason);
  const isExplained = async (): Promise<boolean> =>
    reason.test(await ask(router, "/v1/apps/far/placement?require=live"));
  await until(() => `the router says why: ${told}`, isExplained, WITHIN_MS);
});
