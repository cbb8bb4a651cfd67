/**
 * What two hosts and their store must know after a history. The hosts are cut off from each other unless they `meet`. Knowledge is a set of
 * facts: `+r0` wrote a row, `-r0` deleted it, and `+t0` and `-t0` made and revoked a token. `~r0`: some host has forgotten
 * that deletion, which must change nothing.
 */
import { must } from "@patina/base";

type Facts = readonly string[];
export type History = readonly string[];

export interface Model {
  readonly hosts: readonly Facts[];
  /** The checkpoints of the present generation in order, each with the host that took it. */
  readonly stored: readonly { readonly by: number; readonly facts: Facts }[];
  /** The steps so far, sorted, since they limit the further ones. */
  readonly spent: readonly string[];
}

export interface CheckpointScope {
  readonly about: string;
  /** The first steps of every history. They count for the limits. */
  readonly begin?: readonly string[];
  /** How often each step may be taken. */
  readonly limits: Readonly<Record<string, number>>;
  readonly stepsMax: number;
}

export const CHECKPOINT_SCOPES = {
  branches: {
    about: "checkpoints on both sides of a cut, and lost disks",
    limits: { write: 2, delete: 1, checkpoint: 3, meet: 1, lose: 1 },
    stepsMax: 8,
  },
  longcut: {
    about: "both sides of a cut delete rows, forget that, and take checkpoints",
    begin: ["delete 0", "delete 1", "forget 0"],
    limits: { forget: 2, write: 1, checkpoint: 2, lose: 1, restore: 1 },
    stepsMax: 9,
  },
  emptystart: {
    about: "a host that starts empty and takes checkpoints, and a restore",
    limits: { empty: 1, write: 1, delete: 1, checkpoint: 2, restore: 1 },
    stepsMax: 6,
  },
  access: {
    about: "tokens and revocations on both sides of a cut, a restore and a rollback",
    limits: { token: 1, revoke: 1, delete: 1, checkpoint: 2, restore: 1, rollback: 1 },
    stepsMax: 7,
  },
} as const satisfies Record<string, CheckpointScope>;

export function isCheckpointScope(name: string): name is keyof typeof CHECKPOINT_SCOPES {
  return Object.hasOwn(CHECKPOINT_SCOPES, name);
}

/** Both hosts and the first checkpoint have these. */
export const FIRST: Facts = ["+r0", "+r1", "+t0"];
export const BEGINNING: Model = { hosts: [FIRST, FIRST], stored: [{ by: 0, facts: FIRST }], spent: [] };

const OF_BOTH = ["meet", "restore", "rollback"];

function union(...all: readonly Facts[]): Facts {
  return [...new Set(all.flat())].sort();
}

/** The rows and tokens that exist by these facts. */
export function idsIn(facts: Facts): string[] {
  return facts.flatMap((fact) => (fact.startsWith("+") && !facts.includes(`-${fact.slice(1)}`) ? [fact.slice(1)] : []));
}

export function checkpointed({ stored }: Model): Facts {
  return union(...stored.map(({ facts }) => facts));
}

export function partsOf(step: string): { readonly verb: string; readonly host: number } {
  const [verb = "", host = "0"] = step.split(" ");
  return { verb, host: Number(host) };
}

function timesOf({ spent }: Model, verb: string): number {
  return spent.filter((step) => partsOf(step).verb === verb).length;
}

/** The fact that the step adds, if it writes. Hosts delete different rows while there are several. */
export function factOf(model: Model, step: string): string | undefined {
  const { verb, host } = partsOf(step);
  const kind = verb === "write" || verb === "delete" ? "r" : "t";
  if (verb === "write" || verb === "token") return `+${kind}${2 + timesOf(model, verb)}`;
  const id = idsIn(must(model.hosts[host], "a host"))
    .filter((it) => it.startsWith(kind))
    .at(-host);
  return (verb === "delete" || verb === "revoke") && id !== undefined ? `-${id}` : undefined;
}

function choicesOf(model: Model, { begin = [], limits, stepsMax }: CheckpointScope): string[] {
  const steps = model.spent.length;
  if (steps >= stepsMax) return [];
  if (steps < begin.length) return begin.slice(steps, steps + 1);
  const verbs = Object.entries(limits).flatMap(([verb, limit]) => (timesOf(model, verb) < limit ? [verb] : []));
  return verbs.flatMap((verb) => (OF_BOTH.includes(verb) ? [verb] : [`${verb} 0`, `${verb} 1`]));
}

/**
 * One history for each state of the model that the scope can reach. They are in depth-first order, so each history adds one step to an
 * earlier one.
 */
export function historiesOf(scope: CheckpointScope): History[] {
  const byState = new Map<string, History>();
  const visit = (model: Model, history: History): void => {
    for (const step of choicesOf(model, scope)) {
      const next = after(model, step);
      const state = JSON.stringify(next);
      if (byState.has(state)) continue;
      const longer = [...history, step];
      byState.set(state, longer);
      visit(next, longer);
    }
  };
  visit(BEGINNING, []);
  return [...byState.values()];
}

export function after(model: Model, step: string): Model {
  return { ...model, ...changeOf(model, step), spent: [...model.spent, step].sort() };
}

function changeOf(model: Model, step: string): Partial<Model> {
  const { hosts, stored } = model;
  const { verb, host } = partsOf(step);
  const own = must(hosts[host], "a host");
  switch (verb) {
    case "checkpoint":
      return { stored: [...stored, { by: host, facts: own }] };
    case "meet":
      return { hosts: hosts.map(() => union(...hosts)) };
    case "lose":
      return { hosts: hosts.with(host, checkpointed(model)) };
    case "forget":
      return {
        hosts: hosts.with(
          host,
          union(
            own,
            own.map((fact) => fact.replace("-", "~")),
          ),
        ),
      };
    case "empty":
      return { hosts: hosts.with(host, []) };
    case "restore":
    case "rollback": {
      const rows = (verb === "restore" ? checkpointed(model) : FIRST).filter((fact) => fact[1] === "r");
      const facts = union(
        rows,
        checkpointed(model).filter((fact) => fact[1] === "t"),
      );
      const revoked = (known: Facts): Facts => known.filter((fact) => fact.startsWith("-t"));
      return { stored: [{ by: -1, facts }], hosts: hosts.map((known) => union(facts, revoked(known))) };
    }
    default: {
      const fact = factOf(model, step);
      return fact === undefined ? {} : { hosts: hosts.with(host, union(own, [fact])) };
    }
  }
}
