about: A node that stops hands its resources over and is not fenced, and takes them back when it starts.
covers: [FlipTest, StopTest, StartTest, RestartTest]
config:
  resources:
    web:
      group: {ip: {monitor: 1s}, server: {monitor: 1s}}
steps: |
  stop n2
  order of ip st*, server st*

  start n2
