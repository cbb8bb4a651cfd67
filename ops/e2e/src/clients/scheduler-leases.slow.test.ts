/** A user's scheduler holds a lease at a real agent, and its rows pass only while it runs. */
import { EXIT } from "@patina/base";
import { connect, holdLease, type PatinaError, withOptions } from "@patina/client";
import { LEASE_NAME_CHARS_MAX, SCHEDULER_LEASES_MAX, WORKER_SOURCES } from "@patina/endpoints";
import { type Fleet, type Host, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { findingsOf } from "../testing/disks.ts";
import { startExample } from "../testing/examples.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { clientAt, leasesOf, putMachines, renewLease } from "../testing/schedulers.ts";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

let fleet: Fleet;
let worker: Host;
let router: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1 });
  [worker, router] = [fleet.host("iad-1"), fleet.host("global-1")];
});
afterAll(async () => fleet.stop());

const release = async (...args: string[]) => fleet.patina("workers", "release", "--region", "iad", "iad-1", ...args);

function refusal(code: string, words: string): object {
  return { code, message: expect.stringContaining(words) as unknown, hint: expect.any(String) as unknown };
}

test("a refused request names its cause, and leaves no lease", async () => {
  const patina = clientAt(worker);
  for (const name of ["", "..", "Blog", "a_b", "a/b", "a\n", "x".repeat(LEASE_NAME_CHARS_MAX + 1)])
    await expect(holdLease(patina, name)).rejects.toMatchObject(refusal("bad-request", "not a valid name"));
  for (const name of [...WORKER_SOURCES, "k8s", "k8s:prod"])
    await expect(holdLease(patina, name)).rejects.toMatchObject(refusal("bad-request", "registrar"));
  const two = connect([worker.api, router.api]);
  await expect(holdLease(two, "mine")).rejects.toMatchObject(refusal("bad-request", "several agents"));
  await expect(renewLease(worker, "mine?worker=iad-2")).rejects.toMatchObject(refusal("not-owner", "iad-2"));
  await expect(renewLease(worker, "mine", { failing: { "iad-1/file/a": "503" } })).rejects.toMatchObject(
    refusal("bad-request", "only a registrar"),
  );
  const create = ["token", "create", "--region", "iad", "--name", "web", "--right", "write", "--apps", "web"];
  for (const token of [await fleet.token("iad", "read"), (await outputOf(fleet.patina(...create))).trim()])
    await expect(holdLease(clientAt(worker, fleet, token), "mine")).rejects.toMatchObject({ code: "right-missing" });
  expect(await leasesOf(worker, worker)).toEqual({});
});

test("the example's rows stop passing when it is killed, and pass when it returns", async () => {
  const start = async () => {
    const started = await startExample(fleet, "scheduler", [worker], ["web", "2", "iad-1"]);
    await expect.poll(started.output, SOON).toContain("started 2 machines");
    return { started, ids: await machineIds(worker) };
  };
  const first = await start();
  expect(first.ids).toEqual([0, 1].map(() => expect.stringMatching(/^iad-1\/web-scheduler\//) as unknown));
  // The name of this lease is a prefix of the example's. It outlives the example, as do the rows that no lease covers.
  const neighbour = await holdLease(clientAt(worker), "web");
  const others = [`${neighbour.prefix}1`, "iad-1/web-scheduler-2/1", "plain"];
  await putMachines(worker, others);
  await expectPassing(router, [...first.ids, ...others]);

  await first.started.stop("SIGKILL");
  for (const host of [worker, router]) await expectPassing(host, others);
  expect(await machineIds(worker)).toEqual([...first.ids, ...others].sort());
  await expect.poll(async () => findingsOf(worker), SOON).toContain("the lease web-scheduler has expired");
  expect(await worker.metric("patina_conditions", 'finding="expired-lease"')).toBe(1);
  const status = await fleet.patina("status");
  expect(status.status).toBe(EXIT.findings);
  expect(status.stdout).toContain("patina workers release --region iad iad-1 web-scheduler");
  expect(status.stdout).not.toContain("patina register");
  expect(await outputOf(fleet.patina("apps", "explain", "web"))).toContain("scheduler has expired");
  expect(await release("web-scheduler")).toMatchObject({
    status: EXIT.conflict,
    stderr: expect.stringContaining("Delete the rows") as unknown,
  });

  const second = await start();
  await expectPassing(router, second.ids);
  await expect.poll(async () => findingsOf(worker), SOON).not.toContain("expired");
  await second.started.stop("SIGINT");
  await neighbour.release();
  expect(await leasesOf(worker, worker)).toEqual({});
});

test("leases are limited, survive a restart of the agent, and free their places", async () => {
  const failures: PatinaError[] = [];
  const held = await holdLease(withOptions(clientAt(worker), { onRetry: (error) => failures.push(error) }), "held");
  onTestFinished(() => held.close());
  const names = Array.from({ length: SCHEDULER_LEASES_MAX + 3 }, (_, n) => `s-${n}`);
  const results = await Promise.allSettled(names.map(async (name) => renewLease(worker, name)));
  expect(results.filter(({ status }) => status === "rejected")).toMatchObject(
    Array.from({ length: 4 }, () => ({ reason: refusal("too-many", `${SCHEDULER_LEASES_MAX} leases`) })),
  );
  await renewLease(worker, "file"); // Registrars do not count.
  const [empty = "", forced = "", ...rest] = names.filter((_, at) => results[at]?.status === "fulfilled");
  const ids = ["held", forced, ...rest].map((name) => `iad-1/${name}/1`);
  await putMachines(worker, ids);

  await worker.stop();
  await expect.poll(() => failures.length, SOON).toBeGreaterThan(0);
  await worker.start();
  await expectPassing(worker, ["iad-1/held/1"]);

  await renewLease(worker, "new");
  expect(await leasesOf(worker, worker)).not.toHaveProperty(empty);
  await putMachines(worker, ["iad-1/new/1"], "other");
  await expect(renewLease(worker, "newer")).rejects.toMatchObject({ code: "too-many" });
  expect((await release("unknown")).stderr).toContain("has no lease unknown");
  await outputOf(release(forced, "--force"));
  expect(await outputOf(fleet.patina("events", "--action", "release"))).toContain(`release lease ${forced} `);
  await renewLease(worker, "newer");
  await expectPassing(worker, ["iad-1/held/1", `iad-1/${forced}/1`]);
  expect(await machineIds(worker)).toEqual([...ids, "iad-1/new/1"].sort());
});
