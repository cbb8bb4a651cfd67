/**
 * The API routes for a cluster's backups, called _checkpoints_. They list, create and verify checkpoints, and run a
 * test restore (`drill`). The last routes prepare and detect a restore of the cluster, which starts a new, numbered
 * _generation_. `generations` is undefined if the agent has no object store.
 */
import { API } from "@patina/contract";
import type { Hono } from "hono";
import { bodyOf } from "../bodies/declared-body.ts";
import { serve } from "../serve.ts";
import type { CheckpointsPort, GenerationsPort } from "../ports.ts";

const NO_STORE = { code: "config-invalid", message: "this agent has no checkpoint store" };

export function addCheckpointRoutes(
  app: Hono,
  checkpoints: CheckpointsPort,
  generations: GenerationsPort | undefined,
): void {
  serve(app, API.listCheckpoints, async () => ({ checkpoints: await checkpoints.list() }));
  serve(app, API.createCheckpoint, async () => checkpoints.create());
  serve(app, API.getCheckpoint, async (c) => checkpoints.show(c.req.param("id")));
  serve(app, API.verifyCheckpoint, async (c) => {
    return await checkpoints.verify(c.req.param("id"), c.req.query("data") !== "false");
  });
  serve(app, API.drillCheckpoint, async (c) => checkpoints.drill(c.req.param("id")));
  // Notes are the members' own records of their checkpoints. `waitingMs` says how far the backup is behind.
  serve(app, API.listCheckpointNotes, () => ({
    notes: checkpoints.notes(),
    waitingMs: checkpoints.waitingMs(),
    ageMs: checkpoints.ageMs(),
  }));
  serve(app, API.countBeyondCheckpoint, async (c) => ({
    rows: await checkpoints.countRowsChangedSince(c.req.param("id")),
  }));
  // Writes a small object. A caller that then finds the object knows that it uses the same store as this agent.
  serve(app, API.probeStore, async () => ({ key: await checkpoints.probe() }));
  serve(app, API.checkRestore, async (c) => {
    const obstacles = await checkpoints.restoreObstacles(await bodyOf(c, API.checkRestore));
    return { obstacles: obstacles.map(({ code, message }) => ({ code, message })) };
  });
  serve(app, API.stageRestore, async (c) => {
    const plan = await bodyOf(c, API.stageRestore);
    return generations?.stage(plan) ?? { state: "failed" as const, error: NO_STORE };
  });
  serve(app, API.discardRestoreStage, (c) => ({
    discarded: generations?.discardStage(c.req.param("checkpoint")) === true,
  }));
  serve(app, API.getPendingRestore, async () => ({
    pending: (await generations?.pending()) ?? null,
    takes_turns: true,
  }));
  // If there is a newer generation, `pending` only reports it, but `check` makes the agent switch to it.
  serve(app, API.checkGeneration, async () => ({ generation: await generations?.check() }));
}
