# A service address and a web page.
# As a group, they run on one node and start in this order.
resources:
  web:
    group:
      - web-address:
          agent: Address
          params: {ip: 127.0.0.77}
          monitor: 5s
      - web-page:
          agent: WebPage
          params: {ip: 127.0.0.77, port: 8377}
          monitor: 1s
