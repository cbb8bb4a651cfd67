/**
 * The agent resolves the host names under which machines are registered. One app's unresolvable names could block all
 * other apps, because only two lookups can run at once, they cannot be cancelled, and one that times out occupies its
 * slot for many seconds. This scheduler therefore lets apps take turns. Each app runs one lookup at a time, and lookups
 * that are likely to be slow may use only one of the slots.
 */

/** Node.js runs at most this many lookups at once in the system's resolver. */
const LOOKUPS_MAX = 2;

export interface Job {
  /** Whether the previous lookup of this name was slow. */
  readonly wasSlow: boolean;
  /** Performs the lookup and updates `wasSlow`. It must never reject. */
  readonly run: (app: string) => Promise<void>;
}

interface Queue {
  /** Lookups of new names. They run first, because responses are waiting for them. */
  readonly urgent: Set<Job>;
  readonly others: Set<Job>;
  isRunning: boolean;
  /** Whether the app's previous lookup was slow. */
  wasSlow: boolean;
}

export class LookupScheduler {
  /** The queue of each app that has a waiting or running lookup. An app moves to the end after its turn. */
  readonly #queues = new Map<string, Queue>();
  /**
   * The apps that are waiting for each job. A name that several apps use is looked up in whichever turn comes first.
   */
  readonly #appsByJob = new Map<Job, Set<string>>();
  #running = 0;
  /** Whether the one slot for lookups that are likely to be slow is taken. */
  #isSlowSlotTaken = false;

  add(job: Job, app: string, isUrgent: boolean): void {
    const apps = this.#appsByJob.get(job) ?? new Set();
    if (apps.has(app)) return;
    this.#appsByJob.set(job, apps.add(app));
    const queue = this.#queues.get(app) ?? { urgent: new Set(), others: new Set(), isRunning: false, wasSlow: false };
    this.#queues.set(app, queue);
    (isUrgent ? queue.urgent : queue.others).add(job);
    this.#tryStart(app, queue);
  }

  /** Cancels a job that has not started. */
  delete(job: Job): void {
    for (const app of this.#appsByJob.get(job) ?? []) {
      const queue = this.#queues.get(app);
      if (queue === undefined) continue;
      queue.urgent.delete(job);
      queue.others.delete(job);
      const isIdle = !queue.isRunning && nextJob(queue) === undefined;
      if (isIdle) this.#queues.delete(app);
    }
    this.#appsByJob.delete(job);
  }

  #tryStart(app: string, queue: Queue): void {
    const job = nextJob(queue);
    if (job === undefined || queue.isRunning || this.#running >= LOOKUPS_MAX) return;
    const isLikelySlow = job.wasSlow || queue.wasSlow;
    if (isLikelySlow && this.#isSlowSlotTaken) return;
    void this.#run(job, app, queue, isLikelySlow);
  }

  async #run(job: Job, app: string, queue: Queue, isLikelySlow: boolean): Promise<void> {
    queue.isRunning = true;
    this.#running++;
    this.#isSlowSlotTaken ||= isLikelySlow;
    // Remove the job from the queue of every app that was waiting for it.
    this.delete(job);
    await job.run(app);
    queue.isRunning = false;
    queue.wasSlow = job.wasSlow;
    this.#running--;
    if (isLikelySlow) this.#isSlowSlotTaken = false;
    // Move this app to the end of the order, and then offer the free slot to each app in turn.
    this.#queues.delete(app);
    if (nextJob(queue) !== undefined) this.#queues.set(app, queue);
    for (const [next, itsQueue] of this.#queues) {
      if (this.#running >= LOOKUPS_MAX) return;
      this.#tryStart(next, itsQueue);
    }
  }
}

function nextJob({ urgent, others }: Queue): Job | undefined {
  const [job] = urgent.size > 0 ? urgent : others;
  return job;
}
