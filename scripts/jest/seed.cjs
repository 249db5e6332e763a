// Property tests try the same cases in each run. MUSTER_TEST_SEED selects other ones.
const seed = Number(process.env.MUSTER_TEST_SEED ?? 1);
if (!Number.isInteger(seed)) throw new Error('MUSTER_TEST_SEED has to be a whole number.');
requireFrom(__filename)('fast-check').configureGlobal({ seed });
