/** Planted bugs in moves between regions. */
const MOVES = "packages/moves/src";
const HISTORIES = "ops/sim/src/explore/moves/moves.test.ts";
const RULES = `${MOVES}/moves.test.ts`;

export const PLANTED_MOVES = [
  {
    name: "moves: a note hides every row of its id",
    file: "packages/endpoints/src/machine-locations.ts",
    from: "regionOfCreation(note) === rowRegion",
    to: "true",
    test: HISTORIES,
  },
  {
    name: "moves: a copy outlives its machine",
    file: "packages/endpoints/src/machine-locations.ts",
    from: "return late !== true;",
    to: "return true;",
    test: HISTORIES,
  },
  {
    name: "moves: the note of an open move expires",
    file: `${MOVES}/in-region.ts`,
    from: `state === "leaving" || open === true`,
    to: `state === "leaving"`,
    test: HISTORIES,
  },
  {
    name: "moves: a life claims its origin for ever",
    file: `${MOVES}/in-region.ts`,
    from: "nowMs < firstRegionExpiryMs(stored.note)",
    to: "nowMs < Infinity",
    test: RULES,
  },
  {
    name: "moves: a step overwrites a row that it has not read",
    file: `${MOVES}/in-region.ts`,
    from: "if (planned === null) return current.row === undefined;",
    to: "if (planned === null || current.row === undefined) return true;",
    test: HISTORIES,
  },
  {
    name: "moves: a move is closed while a region is silent",
    file: `${MOVES}/finish-move.ts`,
    from: 'if (!survey.isWhole) return { kind: "unread" };',
    to: "",
    test: HISTORIES,
  },
  {
    name: "moves: a row is deleted without its successor",
    file: `${MOVES}/finish-move.ts`,
    from: "if (hasNewRow) return false;",
    to: "return false;",
    test: RULES,
  },
  {
    name: "moves: a newer row is taken for the old one",
    file: `${MOVES}/same-machine.ts`,
    from: " && rowWrittenMs <= firstMoveMs",
    to: "",
    test: RULES,
  },
];
