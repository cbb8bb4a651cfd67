/** A recorded fleet for one test. */
import { type Fleet, type FleetOptions, resume } from "@patina/testkit";
import { onTestFinished } from "vitest";
import { archiveOf } from "./facts.ts";

/** No agent runs yet. */
export function resumed<Facts = object>(name: string, options?: FleetOptions): { fleet: Fleet; facts: Facts } {
  const recording = resume<Facts>(archiveOf(name), options);
  onTestFinished(async () => recording.fleet.stop());
  return recording;
}
