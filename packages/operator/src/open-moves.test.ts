/** The commands that are suggested for unfinished moves. */
import { expect, test } from "vitest";
import { moveCommandFor } from "./open-move-problems.ts";

test("a machine's id is quoted if a shell would interpret it", () => {
  expect(moveCommandFor({ table: "machines", id: "web-1" })).toBe("patina move web-1");
  expect(moveCommandFor({ table: "machines", id: "web $1" })).toBe("patina move 'web $1'");
});
