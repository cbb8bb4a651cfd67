/**
 * The certificate authorities that this host trusts, for servers that are no part of the fleet. Node alone knows only its built-in ones, and
 * reads `NODE_EXTRA_CA_CERTS` only as it starts.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { hostSettings } from "./host-settings.js";

/** Where Debian, Red Hat, SUSE and Alpine keep them. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];
/** A larger file is no list of certificates. */
const FILE_BYTES_MAX = 4 << 20;
const CERTIFICATE = /-----BEGIN (TRUSTED )?CERTIFICATE-----[^-]+-----END (TRUSTED )?CERTIFICATE-----/g;

let last: { readonly places: string; readonly context: SecureContext } | undefined;

/** The files are read once, since parsing them blocks the thread for a tenth of a second. As in Go and curl, an intermediate CA needs no root. */
export function hostAuthorities(): SecureContext {
  const { SSL_CERT_FILE: bundle, SSL_CERT_DIR: dirs, NODE_EXTRA_CA_CERTS: extra } = hostSettings();
  const places = JSON.stringify([bundle, dirs, extra]);
  if (last?.places === places) return last.context;
  last = { places, context: createSecureContext({ ca: hostCertificates(), allowPartialTrustChain: true }) };
  return last.context;
}

/** For a client that needs its own context, because it has a certificate. */
export function hostCertificates(): string[] {
  const { SSL_CERT_FILE: bundle, SSL_CERT_DIR: dirs, NODE_EXTRA_CA_CERTS: extra } = hostSettings();
  const files = [
    ...(extra ? [extra] : []),
    ...(bundle ? [bundle] : BUNDLES),
    ...(dirs ? dirs.split(delimiter) : DIRECTORIES).flatMap(filesIn),
  ];
  // Most certificates are in several places, with different line breaks.
  const all = [...rootCertificates, ...files.flatMap(certificatesIn)];
  const distinct = new Map(all.map((pem) => [pem.replaceAll(/\s/g, ""), pem]));
  return [...distinct.values()];
}

function filesIn(dir: string): string[] {
  try {
    return readdirSync(dir).map((name) => join(dir, name));
  } catch {
    return []; // Each system has only some of these places.
  }
}

function certificatesIn(file: string): string[] {
  try {
    const stats = statSync(file);
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) return [];
    return readFileSync(file, "latin1").match(CERTIFICATE) ?? [];
  } catch {
    return []; // OpenSSL also passes over a file that it cannot read.
  }
}
