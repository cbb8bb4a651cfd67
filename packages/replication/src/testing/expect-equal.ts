/** Asserts that stores have the same rows and hold the same versions. */
import { heldVersions } from "@patina/base";
import { expect } from "vitest";
import type { ModelDatabase } from "./model-store.ts";

function heldText(database: ModelDatabase): string[] {
  return [...database.holdings()].map(([origin, holding]) => `${origin} ${heldVersions(holding).toString()}`).sort();
}

export function expectEqual(...stores: ModelDatabase[]): void {
  for (const database of stores) {
    expect(database.digest()).toBe(stores[0]?.digest());
    expect(heldText(database)).toEqual(stores.slice(0, 1).flatMap(heldText));
  }
}
