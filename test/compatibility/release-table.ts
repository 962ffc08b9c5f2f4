/** The past releases that the tests build, oldest first. `npm run release` appends a row. */
export const releases = {
  '0.1.0': { commit: 'f966f4ae8a0f2775f0f512365885b83e2770fa47', featureLevel: 0 },
  '0.3.0': { commit: '3bcb60c751bc8fa0e2d8769fb2f443d8b2f75be1', featureLevel: 3 },
  '0.4.0': { commit: '8c7466733855a25ef0ef0f1ec77f79bf6f2057dc', featureLevel: 8 },
  '0.5.0': { commit: '19fb2ccb80026d90e063abc978151b1628d387ee', featureLevel: 13 },
  '0.6.0': { commit: 'eb3d9fade5e928fad870506050e6c4fad016c234', featureLevel: 14 },
  '0.7.0': { commit: '9425d9cde197ced502bfe371b087a364494cb27e', featureLevel: 15 },
  '0.8.0': { commit: '6ff32c06fb29aae43be8eb09b158962974de6e4d', featureLevel: 16 },
  '0.9.0': { commit: '88e48a2b51eca2cd2da411e672c6a631d35c1c78', featureLevel: 17 },
  '0.10.0': { commit: '0607bdd9d5991f996db136b27656530966db963e', featureLevel: 18 },
  '0.11.0': { commit: '93c9f725d906f2f0ccb0de05b9a8ba10c99f0b43', featureLevel: 19 },
} as const;

export type Release = keyof typeof releases;

export const isPastRelease = (version: string): version is Release =>
  Object.hasOwn(releases, version);

/** The latest release, whose programs, clients and servers must work with this version. */
export const previousRelease: Release = Object.keys(releases)
  .filter(isPastRelease)
  .reduce((_, next) => next);
