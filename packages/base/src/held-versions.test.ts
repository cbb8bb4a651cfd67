/** The table that is kept up always agrees with holdings that are computed anew. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { HeldTable } from "./held-versions.ts";
import { withVersions, type Holding, NO_HOLDING } from "./holding.ts";
import { holdingsHash } from "./holdings-hash.ts";
import { Ranges } from "./ranges.ts";

const originOf = (n: number): string => String(n >> 1).repeat(32) + String(n & 1).repeat(16);
const step = fc.record({ origin: fc.nat(7).map(originOf), version: fc.nat(9), isAsked: fc.boolean() });

test("hashes, counts, copies and the list of changes follow any changes, rollbacks to nothing included", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const [table, model] = [new HeldTable(), new Map<string, Holding>()];
      let last = { mark: table.revision, copy: table.all(), entries: [...model] };
      for (const { origin, version, isAsked } of steps) {
        if (version === 0) model.delete(origin);
        else model.set(origin, withVersions(model.get(origin) ?? NO_HOLDING, Ranges.of(version, version)));
        table.set(origin, model.get(origin) ?? NO_HOLDING);
        if (!isAsked) continue;
        const changed = table.changedSince(last.mark);
        const rest = [...model].filter(([it]) => !changed.includes(it));
        expect(table.hash()).toBe(holdingsHash(model));
        expect(table.hash(changed)).toBe(holdingsHash(new Map(rest)));
        expect(table.hash(changed)).toBe(holdingsHash(new Map(last.entries.filter(([it]) => !changed.includes(it)))));
        expect(holdingsHash(last.copy)).toBe(holdingsHash(new Map(last.entries)));
        expect(table.missingCount).toBe([...model.values()].reduce((sum, { gaps }) => sum + gaps.size, 0));
        expect(table.originsOf(origin.slice(0, 32)).sort()).toEqual(
          [...model.keys()].filter((it) => it[0] === origin[0]).sort(),
        );
        last = { mark: table.revision, copy: table.all(), entries: [...model] };
      }
    }),
  );
});
