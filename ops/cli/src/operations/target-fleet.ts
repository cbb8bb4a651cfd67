/**
 * Remembers which fleet this command works on, so that its plan can name the fleet. Staging and production often have
 * the same region names, and a command may pick its fleet from the environment or the working directory. A fleet has no
 * name of its own, so it is identified by its path, context or URL.
 */
import { must } from "@patina/base";
import { pc } from "../colours.ts";

let target: string | undefined;

/** `loadFleet` calls this. A command that finds its fleet in another way must call it before printing a plan. */
export function setTargetFleet(description: string): void {
  target = description;
}

export function targetFleetLine(): string {
  return `${pc.bold("Fleet:")} ${must(target, "the fleet that the command changes")}`;
}
