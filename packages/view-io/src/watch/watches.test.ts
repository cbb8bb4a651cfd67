/** Watches of a region that is served on a real socket. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type ServedRegion, serveRegion } from "../testing/served-region.js";
import { Watches } from "./watches.js";

let region: ServedRegion;
let watches: Watches;

beforeEach(async () => {
  region = await serveRegion();
  watches = new Watches({ view: region.router.view, rules, isOff: () => false });
});

afterEach(async () => {
  watches.close();
  await region.close();
});

test("a client that returns with its token gets the changes that it has missed", async () => {
  region.place("web", [{ id: 1 }]);
  const [first, other] = [await watches.open("web", undefined), await watches.open("web", undefined)];
  const [snapshot] = await first.next();
  first.close();
  await other.next();
  region.place("web", [{ id: 1 }, { id: 2 }]);
  await other.next();
  other.close();
  const again = await watches.open("web", (snapshot as { token: string }).token);
  expect(await again.next()).toMatchObject([{ region: { region: "iad", instances: [{}, {}] } }]);
});

test("an agent that is stopping accepts no watch", async () => {
  region.place("web", [{ id: 1 }]);
  const opening = watches.open("web", undefined);
  watches.close();
  await expect(opening).rejects.toMatchObject({ code: "not-ready" });
  expect(watches.watchers).toBe(0);
});
