/**
 * Registers the Prometheus gauges for an agent's certificates and keys, with which operators can alert on an expiry or
 * follow a key rotation. `AgentMetrics` adds them only if the cluster uses encryption.
 */
import { Gauge, type Registry } from "@prometheus-io/client";

export interface SecurityStatus {
  /** When this node's certificate expires, and when the first of its CAs does, in Unix ms. */
  readonly memberExpiresMs: number;
  readonly authorityExpiresMs: number;
  /** The epochs of the key that encrypts datagrams, and of the newest accepted key. They differ during a rotation. */
  readonly sealingEpoch: number;
  readonly newestEpoch: number;
  /** False if the files were unusable at the last check. */
  readonly areFilesGood: boolean;
}

export function addSecurityGauges(registry: Registry, security: { status(): SecurityStatus }): void {
  const registers = [registry];
  new Gauge({
    name: "patina_certificate_expires_timestamp_seconds",
    help: "When this member's certificate (of=member) and the first of its CAs (of=authority) expire.",
    labelNames: ["of"],
    registers,
    collect() {
      const { memberExpiresMs, authorityExpiresMs } = security.status();
      this.set({ of: "member" }, memberExpiresMs / 1000);
      this.set({ of: "authority" }, authorityExpiresMs / 1000);
    },
  });
  new Gauge({
    name: "patina_key_epoch",
    help: "The epoch of the key that encrypts datagrams (key=sealing), and the newest accepted one (key=newest).",
    labelNames: ["key"],
    registers,
    collect() {
      const { sealingEpoch, newestEpoch } = security.status();
      this.set({ key: "sealing" }, sealingEpoch);
      this.set({ key: "newest" }, newestEpoch);
    },
  });
  new Gauge({
    name: "patina_security_files_good",
    help: "1 if the certificate and key files could be loaded at the last check, else 0.",
    registers,
    collect() {
      this.set(security.status().areFilesGood ? 1 : 0);
    },
  });
}
