/** The directory of simulated disks: in memory if possible, since simulated syncs need no real disk. */
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";

export const SCRATCH_DIR: string = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
