/** What the scenario and the program on each worker tell each other. */
import { machineNs } from "@patina/system";
import type { Request } from "../judge.ts";

/** The app of the guide's configurations for proxies. */
export const APP = "hello";
/** Closes the ports of the worker's machines and pauses its deploy. The second time, it opens them again. */
export const CRASH_SIGNAL = "SIGUSR2";

/** While this file lies beside a worker's directory of services, its new machines get that file's content as their `meta`. */
export const META_FILE = "meta.json";

/** The program's argument. */
export interface HostOrder {
  readonly host: string;
  /** The file that lists the plain DNS client's servers, one `IP:PORT` per line, and the app's name. */
  readonly dns: { readonly serversFile: string; readonly name: string };
  readonly ports: { readonly example: number; readonly haproxy: number };
  /** Absent where the app does not run. `phase`, from 0 to 1, is the worker's place in each round of the deploy. */
  readonly deploy?: {
    /** The machines' IP address. The kit gives only some hosts a name, and demotion needs replacements with the same kind of address. */
    readonly address: string;
    readonly socket: string;
    readonly servicesDir: string;
    readonly phase: number;
  };
}

/** A line of the program's output: a request, or a machine that the deploy has replaced. */
export type Line = Request | { readonly host: string; readonly replacedMs: number };

/** The same on all hosts, whatever their wall clocks say. */
export function sharedMs(): number {
  return Number(machineNs() / 1_000_000n);
}
