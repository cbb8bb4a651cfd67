/** Messages from strangers, which are not members, and changes that no member can apply. */
import { ByteWriter, type Change, hlcFromMs } from "@patina/base";
import { encodeFrame, type Frame, PROTOCOL } from "@patina/gossip";
import { SIM_CLUSTER } from "../cluster.ts";
import type { Machine } from "../machine/machine.ts";
import type { StrangerKind } from "../plan/fault.ts";
import { NEWER } from "../coverage/newer-release.ts";
import type { World } from "./world.ts";

const STRANGER = "ee".repeat(16);

/** S1: none of these messages may change the node's state. */
export function connectStranger(world: World, machine: Machine, says: StrangerKind): void {
  const stream = `stranger-${world.rng.u32()}`;
  const before = stateOf(machine);
  const call = (bytes: Uint8Array): void => world.handleNow(machine, { kind: "stream-frame", stream, bytes });
  world.handleNow(machine, { kind: "stream-opened", stream, direction: "in" });
  for (const frame of framesOf(says)) call(encodeFrame(frame));
  if (says === "noise") {
    for (let i = 0; i < 5; i++) call(Uint8Array.from({ length: world.rng.below(40) }, () => world.rng.below(256)));
    world.handleNow(machine, {
      kind: "datagram",
      from: "stranger:1",
      bytes: Uint8Array.of(0xb7, 1, 2, 3, 4, 5, world.rng.below(256)),
    });
  }
  if (stateOf(machine) !== before) world.history.violated("S1", `node ${machine.index} believed a stranger (${says})`);
}

function framesOf(says: StrangerKind): Frame[] {
  const poison: Frame = { kind: "changes", changes: [invalidChange(0)] };
  const hello = { kind: "hello", protocol: PROTOCOL, cluster: SIM_CLUSTER, node: STRANGER } as const;
  switch (says) {
    case "other-protocol":
      return [{ ...hello, protocol: NEWER.foreign }, poison];
    case "other-generation":
      return [{ ...hello, cluster: { ...SIM_CLUSTER, generation: SIM_CLUSTER.generation + 1 } }, poison];
    case "other-cluster":
      return [{ ...hello, cluster: { ...SIM_CLUSTER, name: "elsewhere" } }, poison];
    case "no-greeting":
      return [poison];
    case "noise":
      return [];
  }
}

function stateOf({ agent, database }: Machine): string {
  const held = [...(database?.holdings() ?? [])].map(([origin, { head }]) => `${origin}:${head}`).join();
  return `${held} ${agent?.members().length} ${agent?.reachable().join()}`;
}

/** A member passes on a change of an unknown origin whose rows cannot be read. */
export function deliverInvalidChange(world: World, machine: Machine): void {
  const end = world.rng.pick(world.streams.endsAt(machine.index));
  if (end === undefined) return;
  const bytes = encodeFrame({ kind: "changes", changes: [invalidChange(world.now(machine.index).wallMs)] });
  world.deliver(machine.index, world.nowMs, { kind: "stream-frame", stream: end.stream, bytes });
}

function invalidChange(wallMs: number): Change {
  const body = new ByteWriter().varint(1).text("no row").done();
  return { origin: "dd".repeat(24), version: 1, hlc: hlcFromMs(wallMs), body };
}
