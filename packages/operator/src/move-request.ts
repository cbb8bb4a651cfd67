/** The request and the result of `patina move`, which hands a machine (one instance of an app) to another worker. */
import type { PatinaClient } from "@patina/api/client";
import type { Fleet } from "./fleet-file.ts";
import type { MachineKey } from "./move-regions.ts";

export interface MoveMachine extends MachineKey {
  readonly fleet: Fleet;
  /** The worker that receives the machine. */
  readonly to: string;
  /** The worker's region, which is needed if several regions have a worker with that name. */
  readonly region?: string | undefined;
  /** The machine's app, which is needed if several apps have a machine with that id. */
  readonly app?: string | undefined;
  /** Columns that change with the move, usually the address. */
  readonly set: Readonly<Record<string, string>>;
  readonly say: (message: string) => void;
  /** Called before a move out of `region` begins, with an agent of that region. It may throw to prevent the move. */
  readonly beforeLeaving?: (region: string, agent: PatinaClient, app: string) => Promise<void>;
}

export interface MovedMachine {
  readonly id: string;
  readonly worker: string;
  readonly region: string;
  readonly row: Readonly<Record<string, unknown>>;
  /** If the command has cancelled a move: where the machine was going, and the worker that had it before. */
  readonly cancelled?: { readonly to: string; readonly worker: string | null };
  /** Why clients will not find the machine on its new worker. */
  readonly warnings: readonly string[];
}
