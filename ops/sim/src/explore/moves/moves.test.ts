/** Short histories of moves between regions. `npm run explore` tries the scopes at their full length. */
import { expect, test } from "vitest";
import { explore } from "../search.ts";
import { exploredMoves, replayMoves } from "./explored-moves.ts";
import { MOVE_SCOPES } from "./scopes.ts";

test.each([
  "move web fra · move web syd · week syd · move web fra",
  "move web fra · delete fra · create syd web · move web syd",
  "move web fra · create syd db · move web iad",
  "move web fra · delete fra · week · create iad web",
  "move web fra · delete fra · move web iad · create iad web",
  "move web fra · week · move web syd · delete syd · create iad web",
  "move web fra · create iad db · step web syd · delete fra",
  "move web fra · create syd db · wait · move web iad · move db fra",
  "step web fra · step web fra · week all",
  "step web fra · step web fra · blind web syd iad · week all",
  "step web fra · plan web iad · step web fra · blind web syd iad",
  "step web fra · plan web fra · create fra db · late",
  "checkpoint iad · move web fra · move web syd · rollback",
  "checkpoint iad · move web fra · delete fra · rollback",
  "checkpoint fra · move web fra · rollback",
  "move web fra · week · checkpoint fra · move web syd · rollback",
  "step web syd · step web syd · step web iad · delete iad · delete syd · create syd web",
  "move web fra · plan web iad · late · step web iad · delete iad · step web fra · delete fra · create iad web",
  "create fra db · plan web syd · move db syd",
  "step web fra · delete iad · create fra web · checkpoint iad · move web iad · rollback",
  "checkpoint iad · delete iad · create fra web · move web iad · rollback",
  "checkpoint fra · create syd db · move db fra · rollback · move web fra",
  "checkpoint iad · move web fra · rollback · blind web syd fra",
  "checkpoint iad · move web fra · rollback · checkpoint syd · move web syd · rollback",
])("%s", (history) => {
  expect(replayMoves(history.split(" · ")).problems).toEqual([]);
});

test.each(Object.entries(MOVE_SCOPES))("the first three steps of %s", (_, scope) => {
  const explored = explore(exploredMoves({ ...scope, stepsMax: 3 }), { isOver: () => false });
  expect(explored).toMatchObject({ isWhole: true, findings: [] });
});
