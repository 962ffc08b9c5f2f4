/** The code of `lease-renewer-embedded.ts` as one script. scripts/bundle.js fills it in. */
export const embeddedThreadSource: string = 'throw new Error("the build embedded no thread")';
