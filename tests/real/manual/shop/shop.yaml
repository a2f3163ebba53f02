# The group of the manual's examples. The constraints make its placement the same in every run.
resources:
  shop:
    group:
      - db: {agent: "ocf:example:shop"}
      - app: {agent: "ocf:example:shop"}
constraints:
  - location: {resource: shop, node: n2, score: 100}
  - location: {resource: shop, node: n3, score: 50}
