/** Decisions of one agent that the search of whole rollbacks does not reach. */
import type { MemberState } from "@patina/base";
import { expect, test } from "vitest";
import { initialSwitchState } from "./initial-state.ts";
import { SWITCH_LIMITS } from "./limits.ts";
import { isPresumedAlive, knowsWhetherBehind, outlookOf } from "./outlook.ts";
import type { PollAnswer } from "./peers.ts";
import type { Plan, SwitchFacts, SwitchInput } from "./protocol.ts";
import type { Restore } from "./stages.ts";
import { Switch } from "./switch.ts";

const RESTORE: Restore = { generation: 2, checkpoint: "two", running: ["a", "b", "c"] };
const settledIn = (generation: number): PollAnswer => ({ generation, progress: "settled" });

class AgentA {
  nowMs = 0;
  facts: SwitchFacts = { peers: peers("alive", false), roster: RESTORE.running, writers: "nothing" };
  readonly #switch = new Switch<Restore, Plan>(
    initialSwitchState({ self: "a", generation: 1, withdrawn: undefined }, 0),
  );

  get knowsWhetherBehind(): boolean {
    return knowsWhetherBehind(this.#switch.state, this.nowMs);
  }

  get stage(): string {
    return this.#switch.state.stage.name;
  }

  get outlook() {
    return outlookOf(this.#switch.state, this.nowMs);
  }

  /** Returns the kinds of the effects, apart from polls. */
  on(input: SwitchInput<Restore, Plan>): string[] {
    return this.#switch.handle(input, this.facts, this.nowMs).flatMap(({ kind }) => (kind === "poll" ? [] : kind));
  }

  after(ms: number): string[] {
    this.nowMs += ms;
    return this.on({ kind: "tick" });
  }

  built(cause?: string): string[] {
    return this.on({ kind: "built", id: this.#switch.state.lastBuildId, cause });
  }

  polled(answer: PollAnswer, nodes = ["b", "c"]): void {
    for (const node of nodes) this.on({ kind: "polled", node, answer });
  }

  presumes(node: string, state: MemberState): boolean {
    return isPresumedAlive(this.#switch.state, { node, state, isCaughtUp: false }, this.nowMs);
  }
}

function peers(state: MemberState | undefined, isCaughtUp: boolean): SwitchFacts["peers"] {
  return ["b", "c"].map((node) => ({ node, state, isCaughtUp }));
}

function staging(): AgentA {
  const agent = new AgentA();
  agent.on({ kind: "read", restore: RESTORE });
  return agent;
}

function switched(agent = staging()): AgentA {
  agent.built();
  agent.on({ kind: "switched", cause: undefined });
  return agent;
}

test("a stage is used only by the record that names its checkpoint", () => {
  for (const [checkpoint, effects] of Object.entries({ two: ["switch"], other: ["build"] })) {
    const agent = new AgentA();
    agent.on({ kind: "plan", plan: { generation: 2, checkpoint } });
    expect(agent.built()).toEqual([]);
    expect(agent.on({ kind: "read", restore: RESTORE })).toEqual(effects);
  }
});

test.each([undefined, "left"] as const)(
  "peers that gossip reports as %s are awaited unless they are absent",
  (state) => {
    const [reconnected, alone] = [staging(), staging()];
    for (const agent of [reconnected, alone]) {
      agent.facts = { ...agent.facts, peers: peers(state, false) };
      expect(switched(agent).outlook.isSettling).toBe(true);
    }
    reconnected.facts = { ...reconnected.facts, peers: peers("alive", true) };
    reconnected.after(50);
    alone.polled("silent");
    expect([reconnected.stage, alone.stage]).toEqual(["current", "current"]);
  },
);

test("a second command cannot take the stage of one that is still waiting for it", () => {
  const agent = new AgentA();
  const plan = (checkpoint: string): string[] => agent.on({ kind: "plan", plan: { generation: 2, checkpoint } });
  expect([plan("first"), plan("second"), plan("first")]).toEqual([["build"], [], []]);
  expect(agent.on({ kind: "abandon", checkpoint: "second" })).toEqual([]);
  expect(agent.on({ kind: "abandon", checkpoint: "first" })).toEqual(["discard"]);
  expect(plan("second")).toEqual(["build"]);
});

test("no command can discard the stage of a committed restore", () => {
  expect(staging().on({ kind: "abandon", checkpoint: "two" })).toEqual([]);
});

test("a blocked agent prepares the restore that is meant to replace the failing one", () => {
  const agent = staging();
  agent.built("damaged");
  expect(agent.on({ kind: "plan", plan: { generation: 3, checkpoint: "three" } })).toEqual(["build"]);
  expect([agent.built(), agent.after(10_000)]).toEqual([[], []]);
  expect(agent.on({ kind: "read", restore: { ...RESTORE, generation: 3, checkpoint: "three" } })).toEqual(["switch"]);
});

test("frequent checks of the store do not shorten the pause before a retry", () => {
  const agent = staging();
  agent.built("disk full");
  expect(agent.on({ kind: "read", restore: RESTORE })).toEqual([]);
  expect(agent.after(2000)).toEqual(["look"]);
  expect(agent.on({ kind: "read", restore: RESTORE })).toEqual(["build"]);
});

test("a restore that the store has lost is abandoned only once the peers have lost it too", () => {
  const agent = staging();
  const findNothing = (): string => {
    agent.after(10_000);
    agent.on({ kind: "looked", cause: "empty", isEmpty: true });
    return agent.stage;
  };
  agent.built("disk full");
  agent.polled(settledIn(1));
  expect(findNothing()).toBe("blocked");
  agent.polled(settledIn(2));
  expect(findNothing()).toBe("blocked");
  agent.polled(settledIn(1));
  expect([findNothing(), agent.outlook.isSwitching]).toEqual(["current", false]);
});

test("an agent whose peers have gone on to a third generation stays left behind after its switch", () => {
  const agent = staging();
  agent.polled(settledIn(3));
  expect(switched(agent).outlook).toMatchObject({ isLeftBehind: true, isSwitching: true });
});

test("an agent that starts without its store learns from its peers whether it is left behind", () => {
  const agent = new AgentA();
  agent.facts = { ...agent.facts, peers: peers("dead", false) };
  agent.after(0);
  expect(agent.knowsWhetherBehind).toBe(false);
  agent.polled(settledIn(2));
  expect(agent.knowsWhetherBehind).toBe(false);
  agent.after(SWITCH_LIMITS.pollMs);
  expect([agent.knowsWhetherBehind, agent.outlook.isLeftBehind]).toEqual([true, true]);
});

test.each<[string, (agent: AgentA) => void]>([
  ["have reconnected", (agent) => (agent.facts = { ...agent.facts, peers: peers("alive", true) })],
  ["are dead", (agent) => (agent.facts = { ...agent.facts, peers: peers("dead", false) })],
  ["are blocked", (agent) => agent.polled({ generation: 1, progress: "blocked" })],
  ["have never responded", (agent) => agent.polled("silent")],
  ["have had their time", (agent) => agent.after(SWITCH_LIMITS.settleMs)],
])("an agent accepts writes at once, and settles when its peers %s", (_, end) => {
  const agent = switched();
  agent.after(1000);
  expect(agent.outlook).toMatchObject({ isSettling: true, isSwitching: false });
  end(agent);
  agent.after(0);
  expect([agent.stage, agent.outlook.isSettling]).toEqual(["current", false]);
});

test("an agent waits for a peer that is slow to reopen", () => {
  const agent = switched();
  agent.polled({ generation: 1, progress: "starting" });
  agent.polled("exited");
  agent.after(2 * SWITCH_LIMITS.pollMs);
  expect(agent.outlook.isSettling).toBe(true);
});

test("a peer that restarts in its turn counts as alive, but one that has died does not", () => {
  const agent = switched();
  agent.polled({ generation: 1, progress: "waiting", restarts: true }, ["b"]);
  agent.polled({ generation: 1, progress: "downloading" }, ["c"]);
  agent.polled("exited");
  expect([agent.presumes("b", "dead"), agent.presumes("c", "dead")]).toEqual([true, false]);
  agent.after(SWITCH_LIMITS.absenceMs);
  expect(agent.presumes("b", "dead")).toBe(false);
});

test("a peer that has left to switch is kept, but one that died before the commit is not revived", () => {
  const agent = staging();
  expect([agent.presumes("b", "left"), agent.presumes("c", "dead")]).toEqual([true, false]);
});
