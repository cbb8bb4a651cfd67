/** Time, as the classes of this package get it: real in an agent, virtual in a simulation. */
import type { Now } from "@patina/base";

export type Cancel = () => void;

export interface Clock {
  now(): Now;
  monotonicMs(): number;
  /** After 0 ms means: once the work that is waiting now has run. */
  after(ms: number, run: () => void): Cancel;
}
