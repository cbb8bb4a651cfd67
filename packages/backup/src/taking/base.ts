/**
 * Takes a base, which is a full checkpoint. It copies the database to a temporary file (the image), verifies the rows
 * against the digest, and uploads the file. This runs in a child process, and is throttled so that the agent's writes
 * stay fast.
 */
import { closeSync, fdatasyncSync, openSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { type ObjectStore, packInCallingThread, takeCheckpoint } from "@patina/checkpoint";
import { type ImageFacts, scrubImage, takeImage } from "@patina/database";
import type { StoreLocation } from "../store/store-setting.ts";
import { factsOfCheckpoint, type Taker } from "./facts.ts";
import { Pace } from "./pace.ts";

/** Includes the store's location, since each process opens the object store itself. */
export interface BaseRequest extends StoreLocation {
  readonly databasePath: string;
  /** Where to put the temporary image. The file must not exist. */
  readonly imagePath: string;
  /** The disk space that the image may use. */
  readonly roomBytes: number;
  /** Identifies this agent in the checkpoint's manifest. */
  readonly taker: Taker;
  /** Whether a user asked for this base. */
  readonly isManual?: boolean;
}

/** Returns the checkpoint's id. Throws `not-ready` for an incomplete database, and `store-failed` for a damaged one. */
export async function takeBase(objects: ObjectStore, request: BaseRequest): Promise<string> {
  const { databasePath, imagePath, taker, isManual = false } = request;
  // Contact the store first, so that the database is not copied in vain if the store is down. This also protects the
  // upload, because the store's client waits out an outage only if the store has responded before.
  await objects.now();
  const pace = new Pace(databasePath);
  const image = await pacedImage(request, pace);
  if (!image.isWhole) {
    throw new AppError("not-ready", "this agent is still catching up: its data is incomplete", {
      hint: "Take the checkpoint on another agent, or again in a moment.",
    });
  }
  // Hash every row, and compare the result with the digest. `isScrubbed` tells restores that they need not repeat this.
  scrubImage(imagePath);
  const facts = factsOfCheckpoint(image, taker, { level: "base", atMs: await objects.now() });
  const { id } = await takeCheckpoint({
    objects,
    cluster: image.cluster,
    path: imagePath,
    facts: { ...facts, isScrubbed: true, isManual },
    pack: async (plain) => {
      const packed = await packInCallingThread(plain);
      await delay(pace.restMs(plain.length));
      return packed;
    },
  });
  return id;
}

/**
 * Copies the database, flushing and pausing after each slice. Otherwise the kernel would write the whole copy to disk
 * at once, and the agent's own writes would queue behind it.
 */
async function pacedImage({ databasePath, imagePath, roomBytes }: BaseRequest, pace: Pace): Promise<ImageFacts> {
  // Nothing ever notifies this cell, so `Atomics.wait` on it is a synchronous sleep.
  const sleepCell = new Int32Array(new SharedArrayBuffer(4));
  let imageFd: number | undefined;
  const flushAndRest = (bytes: number): void => {
    imageFd ??= openSync(imagePath, "r");
    fdatasyncSync(imageFd);
    Atomics.wait(sleepCell, 0, 0, pace.restMs(bytes));
  };
  try {
    return await takeImage(databasePath, imagePath, flushAndRest, roomBytes);
  } finally {
    if (imageFd !== undefined) closeSync(imageFd);
  }
}
