/** `followed.db` writes a large app's changes, and not the app again. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultEndpointRules as rules, type MachineRow } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import { monotonicMs } from "@patina/system";
import { defaultViewConfig, type FleetPart, routerLinkConfig, View, WorkerSource } from "@patina/view";
import { connectToRouters, systemClock as clock } from "@patina/view-io";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { FollowedFile } from "./followed-file.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "patina-followed-"))));
afterEach(() => rmSync(dir, { recursive: true }));

/** A worker without routers, whose link gets its states from the test. */
function startWorker() {
  const source = new WorkerSource({
    clock,
    viewConfig: defaultViewConfig,
    linkConfig: routerLinkConfig,
    connect: connectToRouters,
    routers: () => [],
    own: { name: "fra", replyOf: (app) => ({ app }), spellingsOf: () => undefined, onChanged: () => undefined },
    rules,
    keepMs: 3_600_000,
  });
  const view = new View({ clock, config: defaultViewConfig, source });
  const log = { warn: (facts: unknown) => expect.unreachable(JSON.stringify(facts)) };
  const file = new FollowedFile({ dir, log, source, view, keepMs: 3_600_000, restartLog: async () => undefined });
  onTestFinished(() => [view, source.link].forEach((it) => it.close()));
  const { mirror } = source.link;
  const take = (instances: readonly MachineRow[]): FleetPart => {
    const part: FleetPart = {
      regions: [{ region: "syd", grade: "live", ageMs: 0, source: "region", instances }],
      missing: [],
      short: true,
    };
    view.subscribeAndRead("large", "endpoints");
    mirror.recordPingResponse(monotonicMs(), { generation: 0, lag_ms: 0 });
    mirror.storeReply({ app: "large", part }, monotonicMs());
    return part;
  };
  return { file, mirror, take };
}

function inFile<T>(use: (db: Database) => T): T {
  const db = new Database(join(dir, "followed.db"));
  try {
    return use(db);
  } finally {
    db.close();
  }
}

const patchesInFile = (): string[] => inFile((db) => db.prepare<[], string>("SELECT patch FROM patches").pluck().all());
const ROWS = Array.from({ length: 5000 }, (_, n) => ({ id: `m-${n}`, address: "10.0.0.1:80" }));

async function saveChanged(): Promise<FleetPart> {
  const { file, take } = startWorker();
  take(ROWS);
  await expect.poll(patchesInFile, { timeout: 30_000 }).toHaveLength(1);
  const part = take(ROWS.with(77, { id: "m-77", address: "10.9.9.9:80" }));
  file.close();
  return part;
}

test("a change is appended, and the next start has it", async () => {
  const part = await saveChanged();
  expect(patchesInFile().map(({ length }) => length < 200)).toEqual([true, true]);
  const { file, mirror } = startWorker();
  expect([mirror.get("large")?.part, mirror.isSubscribed("large", false)]).toEqual([part, true]);
  file.close();
});

test("patches do not apply to a state that an agent of 0.2.0 has written meanwhile", async () => {
  const { regions } = await saveChanged();
  const part = { regions: regions.map((it) => ({ ...it, instances: ROWS.slice(1000) })), missing: [] };
  inFile((db) =>
    db.prepare("REPLACE INTO apps VALUES ('large', ?, ?, NULL)").run(JSON.stringify(part), Date.now() + 1),
  );
  const { file, mirror } = startWorker();
  expect([mirror.get("large")?.part, mirror.isSubscribed("large", true)]).toEqual([part, true]);
  file.close();
});
