/**
 * The interface through which this package reads the time and sets timers. An agent supplies the real clock, and tests
 * and simulations supply a virtual one.
 */
import type { Now } from "@patina/base";

export type Cancel = () => void;

export interface Clock {
  now(): Now;
  monotonicMs(): number;
  /** Runs a callback after a delay. With a delay of 0, it runs after the work that is already waiting. */
  after(ms: number, run: () => void): Cancel;
}
