/** What a link shows of an app that arrives in pieces. */
import { must } from "@patina/base";
import { expect, test } from "vitest";
import type { RegionPart } from "../wire/messages.ts";
import { patchOf } from "../wire/patch.ts";
import { Receiver } from "./receiver.ts";

const partAt = (address: string): RegionPart => ({ generation: 1, class: "serving", machines: [{ id: "m", address }] });
const [earlier, current] = [partAt("10.0.0.1:80"), partAt("10.0.0.2:80")];
const text = JSON.stringify({ app: "web", part: earlier, base: true });

test("a state is shown only after its last piece", () => {
  const receiver = new Receiver<RegionPart>();
  expect(receiver.reassemble({ piece: "web", text })).toBeUndefined();
  expect(receiver.reassemble({ piece: "web", text: "", end: "state" })).toMatchObject({ part: earlier });
});

test("an outdated state is not shown until its patch has arrived", () => {
  const receiver = new Receiver<RegionPart>();
  expect(receiver.reassemble({ piece: "web", text, end: "base" })).toBeUndefined();
  const patch = must(patchOf(earlier, current), "a patch");
  expect(receiver.reassemble({ app: "web", patch })).toEqual({ app: "web", part: current });
});
