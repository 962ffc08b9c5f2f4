/* Writes the current build and its dependencies to an archive: node pack.js FILE [PLATFORM] */
import { writeFileSync } from 'node:fs';
import { detectPlatform } from './host.js';
import { checkoutRoot, Release } from './release.js';

const [file, platform] = process.argv.slice(2);
writeFileSync(file, new Release(checkoutRoot).archive(platform || detectPlatform()));
