import { fileURLToPath } from 'node:url';

/** The program itself, for those who start more of it: it lies beside this, bundled or not. */
export const mainPath = fileURLToPath(new URL('./main.js', import.meta.url));

/**
 * For Node.js, wherever a server or a client server is started. Buffers count against the room of
 * the old objects, and V8 begins with little: it would look through all of them after every two
 * megabytes of posted objects, which takes as long as all the rest.
 */
export const nodeFlags: readonly string[] = ['--enable-source-maps', '--initial-old-space-size=80'];
