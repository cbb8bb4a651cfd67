/** Certificates and free ports for tests. They are in this package because every package that opens sockets can import it. */
export * from "./issuer.ts";
export { freePorts } from "./free-ports.ts";
export { outsideCertificate } from "./outside-certificate.ts";
