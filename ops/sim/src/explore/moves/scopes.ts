/** The histories of one machine id in three regions that are explored. */

/**
 * Kinds of steps, each limited by itself:
 *
 *   create REGION APP   a worker starts a machine, and writes its row
 *   delete REGION       the machine of that region's row ends, and the row is deleted
 *   move APP REGION     `patina move` runs to its end
 *   step APP REGION     it takes one step, and is interrupted
 *   plan APP REGION     it decides on a step, which `late` sends after any other steps
 *   blind APP TO DOWN   it runs to its end, while one region does not answer
 *   settle              `patina move --settle`
 *   rewrite REGION      a worker writes the row of its running machine again
 *   wait, week          ten minutes or eight days pass
 *   checkpoint REGION   `rollback` takes the region back to it, and is followed by other steps before it is settled
 */
export type MoveStepKind =
  | "create"
  | "delete"
  | "move"
  | "step"
  | "plan"
  | "blind"
  | "settle"
  | "rewrite"
  | "wait"
  | "week"
  | "checkpoint";

export interface MoveScope {
  readonly about: string;
  readonly apps: readonly string[];
  /** Counted from the first machine, which runs in `iad`. */
  readonly stepsMax: number;
  readonly limits: Readonly<Partial<Record<MoveStepKind, number>>>;
}

export const MOVE_SCOPES = {
  interrupted: {
    about: "moves that are interrupted, cancelled, overtaken by rivals, or made while a region is down",
    apps: ["web"],
    stepsMax: 5,
    limits: { move: 2, step: 4, plan: 1, blind: 1, settle: 1, delete: 1, week: 1 },
  },
  reused: {
    about: "machines that move and end, ids that the same or another app uses again, and skipped weeks",
    apps: ["web", "db"],
    stepsMax: 5,
    limits: { move: 3, step: 2, create: 2, delete: 2, wait: 1, week: 2 },
  },
  rolledback: {
    about: "a region that is rolled back across moves, deletions and reused ids",
    apps: ["web", "db"],
    stepsMax: 5,
    limits: { move: 3, step: 2, create: 1, delete: 1, rewrite: 1, settle: 1, week: 1, checkpoint: 1 },
  },
} as const satisfies Record<string, MoveScope>;

export type MoveScopeName = keyof typeof MOVE_SCOPES;

export function isMoveScope(name: string): name is MoveScopeName {
  return Object.hasOwn(MOVE_SCOPES, name);
}
