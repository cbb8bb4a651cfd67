/** Signers give certificates to hosts that enrol, and those hosts renew them. Manual: ops/guide/operate/enrol.md. */
import { serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import { z } from "zod";
import type { AgentContext } from "../context.js";
import type { Signer } from "./signer.js";

const file = z.string().min(1);

const sections = {
  /** Makes this agent a signer. Both files come with `patina fleet add --signer`, and are read for each request. */
  signer: z.strictObject({ authority: file, fleet: file }).optional(),
  /** The directory in which an enrolled host keeps its keys up to date. */
  renewal: z.strictObject({ dir: file }).optional(),
};

export const enrolment: Feature<AgentContext, typeof sections> = {
  sections,
  async start({ daemon, routes }, config) {
    const running = config.signer && (await (await import("./signer.js")).Signer.open(daemon, config.signer));
    const signer = (): Signer => {
      if (running !== undefined) return running;
      throw new AppError("switched-off", "this agent's configuration has no [signer]", {
        hint: "Ask a signer: `patina fleet list` shows them. One that has just become a signer needs a restart.",
      });
    };
    serve(routes, API.enrol, async (c) => signer().enrol(c));
    serve(routes, API.renew, async (c) => signer().renew(c));
    if (config.renewal !== undefined) new (await import("./renewer.js")).Renewer(daemon, config.renewal.dir).start();
  },
};
