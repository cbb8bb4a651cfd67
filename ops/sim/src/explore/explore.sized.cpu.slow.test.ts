/** Replays histories that once failed on the production store, and explores small scopes completely. */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { sized } from "@patina/base/testing";
import { describe, expect, test } from "vitest";
import { replay } from "./replay.ts";

type History = readonly [what: string, history: string, limits: Readonly<Record<string, number>>];

const HISTORIES: readonly History[] = [
  [
    "a write of a clock that was ahead holds back all later ones",
    "ahead | write 2 a · settle · write 2 b · delete 0 a",
    {},
  ],
  [
    "a late write stays at members that have forgotten its deletion, and loses at one that has not",
    "3 | write 0 a · settle · alone 2 · write 2 a · quiet · evict 0 2 · delete 0 a · talk 0 1 · image 1 · quiet · lose 1",
    {},
  ],
  [
    "the writes of a member that was cut off for a day vanish",
    "3 | tx 0 +a+b · settle · alone 2 · tx 2 -a+c · delete 0 b · days",
    {},
  ],
  [
    "both sides of a cut evict each other, because new members joined one",
    "3 | write 0 a · settle · cut 0 2 · cut 1 2 · cut 0 3 · cut 1 3 · cut 0 4 · cut 1 4 · join 3 · join 4 · write 0 b · write 2 c · days",
    {},
  ],
  [
    "two members that were told to evict each other stay divided",
    "2 | write 0 a · settle · cut 0 1 · evict 0 1 · evict 1 0 · write 0 b · write 1 c",
    {},
  ],
  [
    "a member restarts behind a cut, and its write meets a forgotten deletion",
    "3 | write 0 a · settle · cut 0 1 · cut 0 2 · crash 0 · quiet · tx 0 +a+b · quiet · evict 1 0 · delete 1 a · quiet",
    {},
  ],
  [
    "a region whose members were replaced never evicts again",
    "2 | write 0 a · settle · join 2 · settle · join 3 · settle · leave 0 · retire 0 · leave 1 · retire 1 · delete 2 a · days · forgot 2",
    {},
  ],
  [
    "a lone newcomer forgets a deletion, and the members start empty",
    "3 | write 0 a · settle · lose 0 · cut 0 1 · cut 0 2 · write 0 c · delete 0 c · quiet · sync 0 1",
    {},
  ],
  [
    "a new member gets a row back that was deleted with its deletion forgotten",
    "2 | pair 0 · settle · delete 0 a · quiet · lose 1",
    {},
  ],
  ["an old disk divides the region", "2 | copy 0 · write 0 a · deliver 0 1 · back 0 · write 0 a", {}],
  [
    "an old disk divides the region, though no client writes",
    "3 | write 0 a · settle · stop 2 · evict 0 2 · start 2 · talk 0 2 · copy 2 · quiet · back 2",
    {},
  ],
  [
    "an old disk is confirmed by a member that lags",
    "3 | copy 0 · write 0 a · deliver 0 1 · back 0 · talk 0 2 · write 0 a",
    {},
  ],
  [
    "an old disk is confirmed while the member that knows more is down",
    "3 | copy 0 · write 0 a · deliver 0 1 · stop 1 · back 0 · talk 0 2 · write 0 a · start 1",
    {},
  ],
  [
    "an old disk takes writes while nobody else is there",
    "4 | write 0 a · settle · copy 3 · write 3 b · settle · stop 0 · stop 1 · stop 2 · back 3 · write 3 b · quiet · start 0",
    {},
  ],
  [
    "an old database is taken for a new one: a peer restarted",
    "3 | write 0 a · settle · copy 2 · delete 0 a · quiet · crash 1 · back 2 · talk 1 2",
    {},
  ],
  [
    "an old database is taken for a new one: the node has had another",
    "3 | write 0 a · settle · copy 2 · lose 2 · settle · delete 0 a · quiet · back 2",
    {},
  ],
  [
    "an old database is taken for a new one: it was evicted",
    "3 | write 0 a · settle · copy 2 · stop 2 · evict 0 2 · start 2 · settle · delete 0 a · quiet · back 2",
    {},
  ],
  [
    "an old database is taken for a new one: nobody heard that it joined",
    "3 | write 0 a · settle · delete 0 a · lose 2 · talk 1 2 · stop 2 · evict 0 2 · quiet",
    {},
  ],
  [
    "a deleted row comes back out of quarantine",
    "3 | tx 0 +a+b · badpair 0 · check 1 on · tx 0 -a · quiet · crash 0 · crash 1 · lose 2 · sync 2 1 · sync 2 1 · talk 1 2 · check 2 off · settle · check 1 off · settle · check 0 off",
    { wantVersionsMax: 1, repairBytesMax: 1 },
  ],
  [
    "members show a value of before a drop that another schema beat",
    "2 | schema 0 text · settle · write 0 a · settle · schema 0 plain · settle · drop 0 · schema 0 text · schema 1 text",
    {},
  ],
  [
    "a drop is lost to a schema applied at the same time",
    "2 | schema 0 text · settle · write 0 a · settle · schema 0 plain · settle · write 0 a · schema 0 text · drop 1 · schema 1 text",
    {},
  ],
  [
    "a new member gets deleted rows from an evicted one",
    "3 | write 0 a · settle · stop 1 · delete 0 a · evict 0 1 · quiet · lose 2",
    {},
  ],
  [
    "an evicted member held the only copy, which its peers lost since",
    "4 | tx 0 +a+b+c · settle · cut 0 2 · tx 3 +a+b+c · copy 1 · quiet · lose 0 · back 1 · talk 0 1 · lose 3 · evict 0 2",
    {},
  ],
];

describe("a history that once failed passes every check", () => {
  test.each(HISTORIES)("%s", (_, history, limits) => {
    const { problems, lines } = replay(history, limits);
    expect(problems, lines.join("\n")).toEqual([]);
  });
});

describe("an outdated copy is merged", () => {
  test.each([
    ["with a table that only it knows", "later 2 · u 2 + · delete 0 a · days", /^b=x1,u\/a=u\d$/],
    ["with a table that it does not know", "later 0 · u 0 + · delete 0 a · days", /^b=x1,u\/a=u\d$/],
    [
      "with a row that a new owner has taken",
      "put 2 · settle · alone 2 · take 0 · touch 2 · delete 0 a · days",
      /^b=x1,leases\/a=w0:/,
    ],
    [
      "with a row that a new owner has deleted",
      "put 2 · settle · alone 2 · take 0 · end 0 · delete 0 a · days · touch 2",
      /^b=x1$/,
    ],
    [
      "with a row that its peers have in quarantine",
      "check 0 on · talk 0 1 · bad 2 c · settle · alone 2 · delete 0 a · days · settle · check 0 off",
      /^b=x1,c=bad\d$/,
    ],
    [
      "with a change in its own quarantine whose row was deleted since",
      "bad 0 c · talk 0 1 · check 2 on · settle · alone 2 · delete 0 c · days · settle · check 2 off",
      /^a=x1,b=x1$/,
    ],
  ])("%s", (_, steps, rows) => {
    const { problems, lines } = replay(`3 | tx 0 +a+b · settle · alone 2 · ${steps}`);
    expect(problems, lines.join("\n")).toEqual([]);
    expect(/2\[(.*?)\]/.exec(lines.at(-1) ?? "")?.[1], lines.join("\n")).toMatch(rows);
  });
});

test("an invalid history is refused", () => {
  for (const text of ["", "write 0 a", "1 | write 0 a", "5 | settle", "2 |"])
    expect(() => replay(text)).toThrow(RangeError);
  expect(() => replay("2 | dance 0")).toThrow('unknown step "dance 0"');
});

/** These scopes take seconds. The others take minutes: `npm run explore`. */
test.each(sized(["pairs"], ["pairs", "putback", "latecomer"]))(
  "scope %s is explored completely without findings",
  async (scope) => {
    const [fields, main] = ["readable-fields.ts", "main.ts"].map((name) =>
      fileURLToPath(new URL(`./${name}`, import.meta.url)),
    );
    const child = spawn(process.execPath, ["--import", fields ?? "", main ?? "", scope], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
    const code = await new Promise((resolve) => child.on("close", resolve));
    expect([code, output]).toEqual([0, expect.stringMatching(/whole: \d+ states.*nothing found/)]);
  },
);
