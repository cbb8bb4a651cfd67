/**
 * The API routes about a cluster's members and its place in the fleet. They list the members, evict a dead member, and
 * tell commands which routers (global index servers) and object store this agent uses.
 *
 * There are two lists of members. Gossip (`members`) knows who is alive. The _roster_ (`enlisted`) is stored in the
 * database, and keeps a dead member until it is evicted, because the member may return and need to catch up.
 */
import { AppError, isUpFor, type NodeId } from "@patina/base";
import { API } from "@patina/contract";
import type { Member } from "@patina/membership";
import type { Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.ts";
import { bodyOf } from "../bodies/declared-body.ts";
import type { AgentPort } from "../ports.ts";
import { serve } from "../serve.ts";

export function addMemberRoutes(app: Hono, agent: AgentPort): void {
  serve(app, API.listMembers, () => {
    const members = agent.members();
    const gossipedNodes = new Set([agent.nodeId, ...members.map(({ nodeId }) => nodeId)]);
    // These nodes are on the roster but unknown to gossip, which forgets a member after two days, and never learns of
    // members from before a restore. The cluster still waits for them.
    const unheard = agent.enlisted().filter(({ nodeId }) => !gossipedNodes.has(nodeId));
    const evicted = stoppedNodes(members).filter((node) => !isOnRoster(agent, node));
    const routerNames = agent.fleet.role === "global" ? namesOnRoster(agent) : [];
    const list = { cluster: agent.cluster, self: agent.self(), members, unheard, evicted };
    return routerNames.length === 0 ? list : { ...list, names: Object.fromEntries(routerNames) };
  });

  serve(app, API.getFleet, async () => {
    const { role, globalApis, isStandalone, store } = agent.fleet;
    const storeFields = {
      checkpoints: store?.location.store ?? null,
      checkpoint_keys: (await store?.keyIds()) ?? [],
      can_move_alone: true,
    };
    const down = stoppedNodes(agent.members()).filter((node) => isOnRoster(agent, node));
    const standalone = isStandalone?.() === true ? { standalone: true } : {};
    return { cluster: agent.cluster.name, role, global: globalApis(), ...standalone, ...storeFields, down };
  });

  // `patina fleet move-store` calls this at each agent, to switch it to another object store.
  serve(app, API.stepStoreMove, async (c) => {
    const { store } = agent.fleet;
    if (store !== undefined) return store.stepMove(await bodyOf(c, API.stepStoreMove));
    throw new AppError("bad-request", "this agent has no object store for checkpoints", {
      hint: "Join its host with a join bundle that names an object store.",
    });
  });

  // After an eviction, the cluster stops waiting for the member, for example before it purges the records of deletions.
  // If the member returns, it adds itself to the roster again.
  serve(app, API.evictMember, async (c) => {
    const node = c.req.param("node");
    // Only a member in the state `alive` is protected. A member that is merely suspected may be evicted.
    const isUp = agent.members().some(({ nodeId, state }) => nodeId === node && isUpFor("eviction", state));
    if (isUp || node === agent.nodeId) {
      throw new AppError("bad-request", `member ${node} is alive`, {
        hint: "Stop it first: only a stopped member can be evicted.",
      });
    }
    const write = agent.planEviction(node);
    if (write === undefined) {
      throw new AppError("member-unknown", `there is no member ${node} to evict`, {
        hint: "It may be evicted already: `patina members` shows that.",
      });
    }
    const subject = agent.enlisted().find(({ nodeId }) => nodeId === node)?.worker ?? `node ${node}`;
    await agent.events.runAndRecord(admittedRequestOf(c), { action: "evict", subject }, async () => {
      const outcome = await agent.write({ kind: "rows", rows: [write] }, admittedRequestOf(c));
      if (!outcome.ok) throw outcome.error;
    });
    return { evicted: node };
  });
}

/** The members that are dead or have left. */
function stoppedNodes(members: readonly Member[]): NodeId[] {
  return members.filter(({ state }) => !isUpFor("presence", state)).map(({ nodeId }) => nodeId);
}

/** `planEviction` only prepares a write, and returns undefined for a node that is not on the roster. */
function isOnRoster(agent: AgentPort, node: NodeId): boolean {
  return agent.planEviction(node) !== undefined;
}

/** In the global tier, the roster's `worker` field holds the router's name. */
function namesOnRoster(agent: AgentPort): (readonly [node: NodeId, name: string])[] {
  return agent.enlisted().flatMap(({ nodeId, worker }) => (worker === null ? [] : [[nodeId, worker] as const]));
}
