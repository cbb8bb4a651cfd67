/** The undo that `apps explain` suggests after different mistakes. */
import type { MachineState } from "@patina/endpoints";
import { expect, test } from "vitest";
import type { ExplainFacts } from "./explain-facts.ts";
import { disruptionIn } from "./explain-undo.ts";

/** Each write is `SECOND ID [STATE [HOST]]`, and follows the start of `a` and `b`. Without a state, it deletes the machine. */
function after(writes: string) {
  const present = new Map<string, MachineState | null>();
  const changes = `0 a started; 0 b started; ${writes}`.split("; ").map((text) => {
    const [second, id = "", state, address = "old"] = text.split(" ");
    const [from, to] = [present.get(id) ?? null, state === undefined ? null : { state, worker: "w", address }];
    present.set(id, to);
    return { at: new Date(Number(second) * 1000).toISOString(), region: "iad", id, change: "", from, to };
  });
  const history = { changes: changes.reverse(), regions: [], missing: [], more: false };
  const region = { region: "iad", says: { app_column: "app" } } as ExplainFacts["regions"][number];
  return disruptionIn({ app: "web", history }, region, 60_000);
}

test.each([
  ["30 a; 30 b", "--to 29.999Z --until 30.000Z"],
  ["30 a; 40 b", `--to 29.999Z --where "app = 'web'"`],
  ["30 a stopped; 30 b stopped", `--to 29.999Z --where "app = 'web'"`],
  ["30 a stopped; 30 b stopped; 40 c created", `--to 29.999Z --until 30.000Z --where "app = 'web'"`],
])("after %s it selects %s", (writes, flags) => {
  expect(after(writes)?.undo.command?.replaceAll("1970-01-01T00:00:", "")).toBe(
    `patina region undo --region iad ${flags} --dry-run`,
  );
});

test.each([
  ["28 a started new; 30 a; 30 b", "The checkpoint may lack that change"],
  ["0 w/file/c started; 30 w/file/c", "restore the service on w"],
  ["0 w/nomad/c started; 30 w/nomad/c", "the scheduler that holds the lease nomad"],
])("after %s it says: %s", (writes, advice) => {
  expect(after(writes)?.undo.advice).toContain(advice);
});

test.each([
  ["0 w/docker/c started; 30 w/docker/c stopped", false],
  ["0 w/file/c started; 30 w/file/c", false],
  ["0 w/nomad/c started; 30 w/nomad/c", true],
  ["0 w/docker/c started; 30 a; 30 w/docker/c", true],
])("after %s, it is %s that an undo can help", (writes, canHelp) => {
  const { advice = "", command = "" } = after(writes)?.undo ?? {};
  expect(/undo/.test(advice + command)).toBe(canHelp);
});

test.each([
  ["30 a started wrong", true],
  ["30 a started wrong; 40 a started old", false],
  ["20 c started; 30 a; 30 b", false],
])("%s is suspect: %s", (writes, isSuspect) => {
  expect(after(writes)?.isSuspect).toBe(isSuspect);
});
