/** When a blocked agent doubts that its restore still exists. Each peer is given as the results of its polls. */
import { expect, test } from "vitest";
import { havePeersLostRestore } from "./departure.ts";
import { type PeerProgress, sighted, type Sighting } from "./line.ts";

const LOST: PeerProgress[] = ["settled", "exited", "unconfirmed"];

test.each<[string, PeerProgress[][], boolean]>([
  ["both switched peers have returned without it", [LOST, ["switched", "unaware"]], true],
  ["the only switched peer has, and another is blocked", [LOST, ["blocked"]], true],
  ["another peer still has it", [LOST, ["settled"]], false],
  ["another switched peer has stopped", [LOST, ["settled", "exited"]], false],
  ["the switched peer is silent, and another lacks its store", [["settled", "silent"], ["unconfirmed"]], false],
  ["no peer has ever switched", [["unconfirmed"], ["blocked", "exited", "unaware"]], false],
  ["a peer has returned without it, but has read it again", [[...LOST, "waiting"]], false],
  ["there are no peers", [], false],
])("if %s", (_, polls, isLost) => {
  const peers: Record<string, Sighting> = {};
  for (const [n, results] of polls.entries()) for (const it of results) peers[n] = sighted(peers[n], it, 0);
  expect(havePeersLostRestore(peers)).toBe(isLost);
});
