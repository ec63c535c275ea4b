apiVersion: v2
name: postoffice
description: Stores messages safely and delivers them to their targets
version: 0.6.0
appVersion: 0.6.0
