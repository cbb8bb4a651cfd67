/** How apps that have just lost their last endpoint are reported. */
import { expect, test } from "vitest";
import { AppTally } from "./app-states.ts";
import { byUrgency, summariseEmptied } from "./emptied.ts";
import { judgeFleet } from "./judge.ts";

test("thousands of apps are one note, which names the likely accidents and follows any problem", () => {
  const idle = { agoMs: 5000, deleted: 0, stopped: 1, addressChanged: 0, inDemand: false };
  const apps = [
    ...Array.from({ length: 10_000 }, (_, n) => ({ ...idle, app: `idle-${n}` })),
    { ...idle, app: "shop", stopped: 0, deleted: 3 },
    { ...idle, app: "blog", agoMs: 120_000, inDemand: true },
  ];
  const none = new AppTally().apps;
  const emptied = { ...summariseEmptied(apps.sort(byUrgency)), isWhole: true, unchecked: [] };
  const findings = judgeFleet({
    clusters: [{ cluster: "iad", agents: [{ name: "iad-1", state: "silent" }] }],
    hurt: { down: none, degraded: none, uncounted: [], emptied },
  });
  expect(findings).toMatchObject([
    { name: "silent-agent" },
    {
      severity: "note",
      title: "10,002 apps lost their last endpoint in the past 15 min",
      detail:
        "blog (1 machine stopped 2 min ago), shop (3 machines deleted 5 s ago), idle-0 (1 machine stopped 5 s ago), and 9,999 more",
    },
  ]);
});
