/** What a connection passes on from an agent of 0.7.0, which sends the outputs of health checks. */
import { expect, test } from "vitest";
import type { AnyPart, WireReply } from "../wire/messages.ts";
import { patchOf } from "../wire/patch.ts";
import { Peer } from "./peer.ts";

const outWith = (output: string) => ({ checks: { a: `check c fails: HTTP GET http://h/: 503 Output: ${output}` } });
const ofRegion = (output: string): AnyPart => ({ generation: 1, class: "standby", machines: [], out: outWith(output) });
const ofRouter = (output: string): AnyPart => ({
  regions: [
    { region: "iad", class: "standby", grade: "live", ageMs: 0, source: "region", instances: [], out: outWith(output) },
  ],
  missing: [],
});

test.each([
  ["a worker", ofRegion],
  ["a router", ofRouter],
])("no state, patch or answer of %s brings a check's output", (_sender, partWith) => {
  const [first, second] = [partWith("SECRET 1"), partWith("SECRET 2")];
  const sent: WireReply<AnyPart>[] = [
    { app: "web", part: first, base: true },
    { app: "web", patch: patchOf(first, second) ?? {} },
    { answered: 1, generation: 1, lag_ms: 0, apps: [{ app: "web", part: second }] },
  ];
  const passedOn: string[] = [];
  new Peer<AnyPart>("old").open(
    (_api, events) => {
      for (const reply of sent) events.onReply(reply);
      return { send: () => undefined, close: () => undefined };
    },
    {
      onReply: (_peer, reply) => void passedOn.push(JSON.stringify(reply)),
      onActivity: () => undefined,
      onClosed: () => undefined,
    },
  );
  expect(passedOn).toEqual(sent.map(() => expect.stringContaining('"checks":{"a":"check c fails: status 503"}')));
});
