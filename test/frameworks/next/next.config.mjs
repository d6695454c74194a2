export default { serverExternalPackages: ['carillon'], output: 'standalone' }
