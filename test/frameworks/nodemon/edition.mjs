export const edition = 0
