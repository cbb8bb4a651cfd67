/**
 * The feature that lets new hosts join a region with a join token, which is called enrolment. An agent with a
 * `[signer]` section is a signer: it issues certificates to hosts that enrol, and renews them. An agent with a
 * `[renewal]` section is an enrolled host, and regularly asks a signer for its current certificate and keys. Manual:
 * ops/guide/operate/hosts.md#enrolling-hosts.
 */
import { serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import type { Context } from "hono";
import { z } from "zod";
import type { AgentContext } from "../context.ts";
import type { Signer } from "./signer.ts";

const file = z.string().min(1);

const sections = {
  signer: z
    .strictObject({
      authority: file.describe("The file with the signers' CA certificate and its key, read for each request."),
      fleet: file.describe("The file with the fleet's hosts and settings, read for each request."),
    })
    .optional()
    .describe("Lets hosts enrol at this agent. This section is written by `patina fleet add --signer`."),
  renewal: z
    .strictObject({ dir: file.describe("The directory in which the agent keeps its certificate and keys up to date.") })
    .optional()
    .describe("Renews an enrolled host's keys. This section is written by `patina join`."),
};

export const enrolment: Feature<AgentContext, typeof sections> = {
  sections,
  async start({ daemon, routes }, config) {
    const localSigner = config.signer && (await (await import("./signer.ts")).Signer.open(daemon, config.signer));
    // Returns this agent's signer, or throws. For a renewal request, the error also lists the running signers.
    const signer = async (renewal?: Context): Promise<Signer> => {
      if (localSigner !== undefined) return localSigner;
      const signers = renewal && (await import("./signer.ts")).signersFor(daemon, renewal);
      throw new AppError("switched-off", "this agent's configuration has no [signer]", {
        hint: "Use a signer: `patina fleet list` shows them. If this host has just become a signer, restart its agent.",
        ...(signers && { details: { signers: signers.join(" ") } }),
      });
    };
    serve(routes, API.enrol, async (c) => (await signer()).enrol(c));
    serve(routes, API.renew, async (c) => (await signer(c)).renew(c));
    if (config.renewal !== undefined) new (await import("./renewer.ts")).Renewer(daemon, config.renewal.dir).start();
  },
  async checkFiles(config) {
    if (config.signer !== undefined) await (await import("./signer-files.ts")).readSignerFiles(config, config.signer);
  },
};
