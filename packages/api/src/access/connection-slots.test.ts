/** Which connection a full listener closes, over random histories. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ConnectionSlots } from "./connection-slots.ts";

const MAX = 4;
const step = fc.tuple(
  fc.constantFrom("open", "open", "admit", "admit", "close"),
  fc.nat(),
  fc.constantFrom("a", "b", "c"),
);

test("no more than the limit have a place, strangers push out only strangers, and a caller without a place gets one", async () => {
  const property = fc.property(fc.array(step, { maxLength: 300, size: "max" }), (steps) => {
    const places = new ConnectionSlots<number>(MAX);
    const open = new Map<number, string | undefined>();
    const placesOf = (share: string): number => [...open.values()].filter((it) => it === share).length;
    for (const [i, [kind, pick, share]] of steps.entries()) {
      const picked = [...open.keys()][pick % open.size] ?? -1;
      if (kind === "open") {
        const loser = places.open(i) ?? -1;
        expect(open.get(loser)).toBeUndefined();
        open.set(i, undefined).delete(loser);
      } else if (kind === "close") {
        places.close(picked);
        open.delete(picked);
      } else if (open.has(picked) && open.get(picked) === undefined) {
        const loser = places.admit(picked, share) ?? -1;
        if (loser === picked) expect(placesOf(share)).toBeGreaterThan(0);
        else open.set(picked, share).delete(loser);
      }
      expect([...open.values()].filter(Boolean).length).toBeLessThanOrEqual(MAX);
      expect(open.size).toBeLessThanOrEqual(MAX + 32);
    }
  });
  await fc.assert(property, { seed: 48, numRuns: 200 });
});
