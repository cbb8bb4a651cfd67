/** App names and agent addresses that the global tier cannot use are left out, reported, and hold up nothing else. */
import { appNameProblem, Rng } from "@patina/base";
import { type Fleet, expectWithin, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const NAMES = 200;
const PIECES = [
  "web",
  "UPPER",
  "a.b",
  "naïve",
  "🚀",
  " ",
  "%2F",
  "/",
  "?",
  "#",
  "'",
  '"',
  "\\",
  "\n",
  "\u0000",
  "\u007f",
  "..",
  "-",
  "_",
  "x".repeat(150),
];
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 3 });
});

afterAll(async () => fleet.stop());

const warnings = async (): Promise<string> => {
  const answers = await Promise.all(
    ["iad-1", "iad-2", "iad-3"].map(async (name) => fleet.client(name).request<{ warnings?: string[] }>("/readyz")),
  );
  return answers.flatMap((answer) => answer.warnings ?? []).join("\n");
};

async function indexed(): Promise<Set<string>> {
  const apps = new Set<string>();
  for (let after: string | null = ""; after !== null;) {
    const path = `/v1/placements?region=iad&after=${encodeURIComponent(after)}`;
    const page: { rows: { app: string }[]; next: string | null } = await fleet.client("global-1").request(path);
    for (const { app } of page.rows) apps.add(app);
    after = page.next;
  }
  return apps;
}

test("every app that can be published is in the index soon, and the others are reported", async () => {
  const rng = new Rng(33);
  const names = new Set(["", ".", "..", "x".repeat(255), "x".repeat(256), "x".repeat(300)]);
  while (names.size < NAMES)
    names.add(Array.from({ length: 1 + rng.below(3) }, () => PIECES[rng.below(PIECES.length)]).join(""));
  const apps = [...names].filter((name) => !name.includes("\u0000")); // SQLite's text functions end there.
  await fleet
    .client("iad-1")
    .transact(apps.map((app, n) => ["INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')", [`m${n}`, app]]));
  const publishable = apps.filter((app) => appNameProblem(app) === undefined);
  expect([publishable.length > 50, publishable.length < apps.length - 10]).toEqual([true, true]);
  await until("the index has them", async () => {
    const found = await indexed();
    return publishable.every((app) => found.has(app));
  });
  expect([...(await indexed())].toSorted()).toEqual(publishable.toSorted());
  await until("the others are reported", async () => (await warnings()).includes("these apps cannot be published"));
  const explained = await fleet.patina("apps", "explain", "x".repeat(300), "-o", "json");
  expect(explained.stdout).toContain("the name has 300 characters, but the limit is 255");

  for (const app of apps) {
    if (appNameProblem(app) !== undefined)
      await fleet.client("iad-1").transact([["DELETE FROM machines WHERE app = ?", [app]]]);
  }
  await until("nothing is reported any more", async () => (await warnings()) === "");
  await fleet
    .client("iad-1")
    .transact([["INSERT INTO machines (id, app, state) VALUES ('next', 'next', 'started')", []]]);
  expectWithin(5000, await until("the next app is published", async () => (await indexed()).has("next")));
});

test("an agent with an address that routers cannot use does not hide its region", async () => {
  const odd = fleet.host("iad-2");
  await odd.restart({ "api.advertise": odd.api.replace("://", "://reader:secret@") });
  await until("it is reported", async () =>
    (await warnings()).includes("routers cannot use this agent's api.advertise"),
  );
  const regions = async () =>
    (await fleet.client("global-1").request<{ regions: { apis: string[]; grade: string }[] }>("/v1/regions"))
      .regions[0];
  await until("the region's other agents are known", async () => (await regions())?.apis.length === 2, 30_000);
  expect(JSON.stringify(await fleet.client("global-1").request("/v1/map/quarantine"))).toBe('{"rows":[]}');
  const found = await fleet
    .client("global-1")
    .request<{ result: string; regions: { source: string }[] }>("/v1/apps/next/placement");
  expect([found.result, found.regions[0]?.source]).toEqual(["found", "region"]);
});

test("the command line refuses app names that cannot be asked for", async () => {
  for (const name of ["", ".", ".."]) {
    const { status, stderr } = await fleet.patina("apps", "resolve", name);
    expect([status, stderr]).toEqual([2, expect.stringContaining("bad-request")]);
  }
});
