/** What a router's watch receives from an agent that has not caught up. */
import type { AgentEvent } from "@patina/agent";
import { afterAll, expect, test } from "vitest";
import { Detail } from "./detail.js";
import { openRegionStore } from "../testing/region-store.js";
import { Watches } from "./watches.js";

const { store, write, close } = openRegionStore();
afterAll(close);
const workers = { down: new Map(), onChanged: () => undefined };

test("the watch ends instead of reporting an app as absent, so that the router asks another agent", async () => {
  const daemon = { store, hasSynced: false, onEvent: () => undefined };
  const watches = new Watches(daemon, new Detail(store), workers);
  const open = () => watches.open("none", { instancesMax: 10, signal: new AbortController().signal });
  expect(await open().next()).toEqual({ done: true, value: undefined });
  daemon.hasSynced = true;
  const { value } = await open().next();
  expect(JSON.parse(value ?? "")).toEqual({ region: "iad", generation: 1, class: null, machines: [] });
});

test("data is sent with its age until the agent has caught up", async () => {
  let onEvent = (_event: AgentEvent): void => undefined;
  const listen = (listener: (event: AgentEvent) => void) => void (onEvent = listener);
  const daemon = { store, hasSynced: false, onEvent: listen };
  write({ table: "machines", values: { id: "m1", app: "web", state: "started" } });
  const lines = new Watches(daemon, new Detail(store), workers).open("web", {
    instancesMax: 10,
    signal: new AbortController().signal,
  });
  const ageMs = async () => (JSON.parse((await lines.next()).value ?? "") as { age_ms: number }).age_ms;
  expect(await ageMs()).toBeGreaterThan(0);
  daemon.hasSynced = true;
  onEvent({
    kind: "changed",
    source: "remote",
    rows: [{ table: "machines", key: [], app: "web" }],
  } as unknown as AgentEvent);
  expect(await ageMs()).toBe(0);
});
