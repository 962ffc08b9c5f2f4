/* Constants of IP and TLS. They are not in addresses.ts, which pure modules cannot import. */

export const loopbackHost = '127.0.0.1';
export const portMax = 65_535;
/** The lowest port on which a process may listen without privileges. */
export const unprivilegedPortMin = 1024;
/** The first byte of a TLS connection (RFC 8446, 5.1). */
export const handshakeRecordType = 0x16;
