/**
 * Applies faults to a simulated cluster. Plans are drawn without knowing the state of its nodes, so a fault that does not fit
 * is skipped.
 */
import { AppError, type RowWrite, unreachable } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { becomeCheckpoint } from "../machine/from-checkpoint.ts";
import type { Machine } from "../machine/machine.ts";
import { nextSchema } from "../machine/schema.ts";
import type { Fault } from "../plan/fault.ts";
import { allowLosses } from "./allowed-losses.ts";
import { deliverInvalidChange, connectStranger } from "./intruders.ts";
import type { World } from "./world.ts";

/** Peers notice a power loss within this time, by a reset or by missing keep-alives. */
const NOTICED_WITHIN_MS = 1500;

/** `end` stops a machine outside the core for good, once the world heals. */
type Injected = Fault | { readonly kind: "end"; readonly node: number };

export function inject(world: World, fault: Injected): void {
  switch (fault.kind) {
    case "partition":
    case "heal":
      world.network.partition(fault.kind === "heal" ? [] : fault.cut);
      return world.streams.breakParted(world.nowMs);
    case "clog":
      return world.network.clog(fault.node, world.nowMs + fault.forMs);
    case "reset-streams":
      return world.streams.reset(fault.node, world.nowMs);
    case "read-slowly":
      return world.streams.readSlowly(fault.node, fault.bytesPerMs);
    case "step-clock":
      return world.clocks.step(fault.node, fault.byMs);
    case "freeze-clock":
      return world.clocks.freeze(fault.node, world.nowMs, fault.forMs);
    case "speak-other-protocol":
      if (fault.isOn) world.upgraded.add(fault.node);
      else world.upgraded.delete(fault.node);
      return;
    case "restart":
      return world.supervisor.start(world.machine(fault.node));
    default:
      return injectMachineFault(world, world.machine(fault.node), fault);
  }
}

type MachineFault = Exclude<
  Injected,
  {
    kind:
      | "partition"
      | "heal"
      | "clog"
      | "reset-streams"
      | "read-slowly"
      | "step-clock"
      | "freeze-clock"
      | "speak-other-protocol"
      | "restart";
  }
>;

function injectMachineFault(world: World, machine: Machine, fault: MachineFault): void {
  if (fault.kind === "end-twin") return endTwin(world, machine);
  if (!machine.isUp) return;
  switch (fault.kind) {
    case "crash":
      return losePower(world, machine);
    case "leave":
      for (const effect of machine.handle({ kind: "leave" }, world.now(machine.index))) {
        if (effect.kind === "datagram") world.sendDatagram(machine, effect);
      }
      world.streams.reset(machine.index, world.nowMs);
      return machine.stop();
    case "end":
      allowLosses(world, machine);
      return losePower(world, machine);
    case "copy-disk":
      return machine.disk.keepCopy();
    case "restore-disk":
      if (!machine.disk.hasCopy) return;
      allowLosses(world, machine);
      losePower(world, machine);
      machine.hasForgotten = true;
      return machine.disk.restoreCopy();
    case "lose-disk":
      return loseDisk(world, machine, world.machine(fault.from));
    case "empty-disk":
      allowLosses(world, machine);
      losePower(world, machine);
      machine.hasForgotten = true;
      return machine.disk.abandon();
    case "twin":
      return startTwin(world, machine);
    case "fill-disk":
      machine.fillDisk();
      losePower(world, machine);
      return world.supervisor.startLater(machine);
    case "stall":
      // A stall ends with the faults at the latest, and so do the delays that it causes.
      return machine.stall(Math.min(world.nowMs + fault.forMs, world.plan.faultsEndMs), fault.scope);
    case "stranger":
      return connectStranger(world, machine, fault.says);
    case "poison":
      return deliverInvalidChange(world, machine);
    case "change-schema":
      return changeSchema(world, machine);
    default:
      return unreachable(fault);
  }
}

function losePower(world: World, machine: Machine): void {
  world.streams.reset(machine.index, world.nowMs, world.rng.between(1, NOTICED_WITHIN_MS));
  if (machine.crash()) world.coverage.seen.add("power loss took what was not synced");
}

/** Starts empty if the saved copy is not fit for a checkpoint. */
function loseDisk(world: World, machine: Machine, from: Machine): void {
  if (!from.disk.hasCopy) return;
  allowLosses(world, machine);
  losePower(world, machine);
  machine.hasForgotten = true;
  machine.disk.beginFrom(from.disk);
  if (becomeCheckpoint(machine.disk.databasePath)) world.coverage.seen.add("a node began from a checkpoint");
  else machine.disk.abandon();
}

/** Starts the next unused machine as a copy, with the disk and identity of this one. */
function startTwin(world: World, machine: Machine): void {
  const twin = world.machines.find(
    ({ index, nodeId, isUp, isRetired }) =>
      index >= world.plan.nodes && nodeId === machine.nodeId && !isUp && !isRetired,
  );
  if (twin === undefined) return;
  twin.disk.cloneFrom(machine.disk);
  world.supervisor.start(twin);
}

/**
 * An operator notices the copy, switches it off, and restarts the original with a higher boot number, so that the others accept
 * it again.
 */
function endTwin(world: World, machine: Machine): void {
  for (const twin of world.machines.slice(world.plan.nodes)) {
    if (twin.nodeId !== machine.nodeId) continue;
    twin.isRetired = true;
    if (!twin.isUp) continue;
    allowLosses(world, twin);
    losePower(world, twin);
    machine.disk.boot = Math.max(machine.disk.boot, twin.disk.boot);
  }
  if (machine.isUp) losePower(world, machine);
  world.supervisor.startLater(machine);
}

function changeSchema(world: World, machine: Machine): void {
  const write = machine.database && plannedIn(machine.database.schemas);
  if (write === undefined) return;
  const ticket = -2; // No client waits for this write.
  world.deliver(machine.index, world.nowMs, {
    kind: "write",
    writes: [{ ticket, write: { kind: "rows", rows: [write] } }],
  });
}

/**
 * Returns the write of the next schema. Undefined if a full disk has no room to test the schema, which is an error that an
 * operator would see.
 */
function plannedIn(schemas: ReplicatedDatabase["schemas"]): RowWrite | undefined {
  const sql = nextSchema(schemas.current().sql);
  try {
    return sql === undefined ? undefined : schemas.plan(sql).write;
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "store-failed") return undefined;
    throw thrown;
  }
}
